# The app has lost its root disk, and is stopped. A restore fails, and its rollback can't create a workload.
{"driver":"Dir","has_auto_failover":false,"has_networks":false,"has_two_volumes":false,"is_pinned":false,"keeps_root_disk":true}
[{"Seconds":10},{"Remove":[{"Source":"Db"},25]}]
[{"Seconds":30},"Replace"]
[{"Seconds":30},{"Restore":["Db","backup"]}]
[{"Seconds":0},{"Stop":"Db"}]
[{"Seconds":3},{"Apply":["Store","V2"]}]
[{"Change":["\"stop\"",1]},{"FillPool":[{"Source":"Store"},130]}]
