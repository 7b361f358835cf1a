# The old member dies after the volumes have switched, and before its workload is deleted.
{"driver":"Zfs","has_auto_failover":false,"has_networks":false,"has_two_volumes":true,"is_pinned":false,"keeps_root_disk":false}
[{"Seconds":0},{"Move":["Db",{"Third":"Db"}]}]
[{"Phase":["switching",0]},{"Protect":"Db"}]
[{"Seconds":3},{"PowerCut":[{"Source":"Db"},3600]}]
[{"Seconds":21},"FenceConfirm"]
