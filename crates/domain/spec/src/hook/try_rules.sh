# Loads $rules into the member's nftables. Always succeeds, so that an agent starts and can report the lack.
nft "$rules";
true
