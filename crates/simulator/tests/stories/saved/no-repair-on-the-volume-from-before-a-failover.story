# The new member dies after a failover, and the old one returns. No workload may get the old volume.
{"driver":"Zfs","has_auto_failover":true,"has_two_volumes":false,"is_pinned":true}
[{"Seconds":3},{"PullCable":[{"Source":"Db"},120]}]
[{"Change":["/snapshots",0]},"Kill"]
[{"Change":["scratch.",5]},"Kill"]
[{"Seconds":1},{"Remove":[{"Source":"Db"},25]}]
[{"Phase":["starting",1]},{"Move":["Db",{"Third":"Db"}]}]
