#!/bin/sh
# Gets a certificate for each of $DOMAINS, or renews it when it is due. The arguments are options of lego.
# A failed run is a problem in `homelabctl status`, so the last lines say which certificate is at risk.
set -fu

# Older versions of lego 4 lack these two options.
due=--days=${RENEW_DAYS:-30}
if [ -z "${RENEW_DAYS:-}" ] && /lego --path "$LEGO_PATH" renew --help | grep -q -e --dynamic; then
    due=--dynamic
fi
if [ -n "${PROPAGATION_WAIT:-}" ]; then
    if /lego --help | grep -q -e --dns.propagation-wait; then
        set -- "$@" "--dns.propagation-wait=$PROPAGATION_WAIT"
    else
        echo "This lego can't wait for the DNS record to spread. If the challenge fails, choose a newer dns.image."
        set -- "$@" --dns.disable-cp
    fi
fi

failures=
for domain in $DOMAINS; do
    file=$LEGO_PATH/certificates/$(echo "$domain" | tr '*' _).crt
    if [ ! -s "$file" ]; then
        /lego --path "$LEGO_PATH" "$@" --domains "$domain" run ||
            failures="${failures}There is no certificate for $domain.\n"
    # With the same key, Caddy can start between the writes of the two files.
    elif ! /lego --path "$LEGO_PATH" "$@" --domains "$domain" renew "$due" --reuse-key --no-random-sleep; then
        end=$(/lego --path "$LEGO_PATH" list | grep -F -B 1 "$file" | sed -n 's/.*Expiry Date: \([0-9-]*\).*/\1/p')
        failures="${failures}The certificate for $domain expires on $end, and was not renewed.\n"
    fi
done
printf '%b' "$failures" >&2
[ -z "$failures" ]
