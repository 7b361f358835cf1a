# A restore replaces a move that can't delete the old workload. That workload must not start without its volume.
{"driver":"Dir","has_auto_failover":false,"has_networks":false,"has_two_volumes":false,"is_pinned":false}
[{"Seconds":70},{"Move":["Db",{"Target":"Db"}]}]
[{"Phase":["switching",13]},{"Remove":[{"Third":"Db"},60]}]
[{"Seconds":10},{"Protect":"Db"}]
[{"Seconds":3},{"Restore":["Db","copy"]}]
[{"Request":16},{"FillPool":[{"Target":"Db"},130]}]
[{"Seconds":0},{"PowerCut":[{"Source":"Db"},3600]}]
[{"Phase":["starting",0]},{"Apply":["Db","Broken"]}]
[{"Request":17},{"Pause":150}]
