# Loads $rules into the member's nftables. The start fails if nft does.
nft "$rules"
