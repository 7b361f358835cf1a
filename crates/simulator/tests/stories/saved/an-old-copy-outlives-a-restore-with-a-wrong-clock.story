# The rescue point of the restore seems older than the copy, and its member is removed.
{"driver":"Btrfs","has_auto_failover":false,"has_networks":false,"has_two_volumes":false,"is_pinned":true,"keeps_root_disk":false}
[{"Seconds":30},{"OperatorClock":{"ahead":-3600}}]
[{"Seconds":3},"RemoveAgent"]
[{"Seconds":3},{"Move":["Db",{"Third":"Db"}]}]
[{"Seconds":30},{"Apply":["Db","V3"]}]
[{"Change":["app.",3]},{"PowerCut":[{"Source":"Db"},60]}]
[{"Seconds":5},"AddAgent"]
[{"Phase":["copying",23]},{"PullCable":[{"Source":"Db"},3]}]
[{"Seconds":10},"TestRestore"]
[{"Seconds":10},{"Restore":["Db","copy"]}]
[{"Seconds":70},{"Remove":[{"Target":"Db"},25]}]
