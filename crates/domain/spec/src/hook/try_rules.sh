# Loads $rules into the member's nftables. Always succeeds, so that the workload starts without them.
nft "$rules";
true
