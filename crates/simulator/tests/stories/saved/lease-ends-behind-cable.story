# Behind a pulled cable, the lease cuts the old workload off before the agents start a new one.
{"driver":"Btrfs","has_two_volumes":false,"is_pinned":false,"has_auto_failover":true}
[{"Seconds":3},{"PullCable":[{"Source":"Db"},60]}]
