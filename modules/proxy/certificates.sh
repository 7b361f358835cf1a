#!/bin/sh
# Gets a certificate for each of $DOMAINS, or renews it 30 days before it expires. The arguments are options of lego.
# A failed run is a problem in `homelabctl status`, so the last lines say which certificate is at risk.
set -fu

failures=
for domain in $DOMAINS; do
    file=$LEGO_PATH/certificates/$(echo "$domain" | tr '*' _).crt
    if [ ! -s "$file" ]; then
        /lego --path "$LEGO_PATH" "$@" --domains "$domain" run ||
            failures="${failures}There is no certificate for $domain.\n"
    # With the same key, Caddy can start between the writes of the two files.
    elif ! /lego --path "$LEGO_PATH" "$@" --domains "$domain" renew --days 30 --reuse-key --no-random-sleep; then
        end=$(/lego --path "$LEGO_PATH" list | grep -F -B 1 "$file" | sed -n 's/.*Expiry Date: \([0-9-]*\).*/\1/p')
        failures="${failures}The certificate for $domain expires on $end, and was not renewed.\n"
    fi
done
printf '%b' "$failures" >&2
[ -z "$failures" ]
