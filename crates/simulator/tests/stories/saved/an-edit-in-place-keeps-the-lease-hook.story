# An apply edits a workload with a kept root disk, and its start arrives after the failover.
{"driver":"Btrfs","has_auto_failover":true,"has_networks":false,"has_two_volumes":true,"is_pinned":true,"keeps_root_disk":true}
[{"Seconds":0},{"Move":["Db",{"Third":"Db"}]}]
[{"Seconds":10},{"DeclareVolume":1}]
[{"Change":["previous-settings",5]},{"PowerCut":[{"Source":"Db"},40]}]
