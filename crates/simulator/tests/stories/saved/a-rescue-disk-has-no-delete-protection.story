# A rescue disk can be deleted, although a lost cable has interrupted the deletion of its workload.
{"driver":"Dir","has_auto_failover":false,"has_networks":false,"has_two_volumes":false,"is_pinned":false,"keeps_root_disk":true}
[{"Seconds":3},{"Apply":["Db","V3"]}]
[{"Change":["previous-settings",2]},{"PowerCut":[{"Target":"Db"},130]}]
[{"Phase":["cleaning-up",0]},{"PowerCut":[{"Target":"Db"},15]}]
[{"Seconds":1},{"Remove":[{"Source":"Db"},25]}]
[{"Change":["app.",7]},"Kill"]
[{"Seconds":30},"RemoveAgent"]
[{"Seconds":3},{"Restore":["Db","copy"]}]
[{"Phase":["committed",30]},{"PullCable":[{"Source":"Db"},130]}]
