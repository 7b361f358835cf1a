# The old member dies while its volumes, one of them a root disk, still have their live names.
{"driver":"Btrfs","has_auto_failover":true,"has_networks":true,"has_two_volumes":true,"is_pinned":true,"keeps_root_disk":true}
[{"Seconds":10},{"Move":["Db",{"Third":"Db"}]}]
[{"Phase":["committed",0]},{"PowerCut":[{"Source":"Db"},3600]}]
[{"Seconds":21},"FenceConfirm"]
