# The member of a restore dies, and returns while the agent cleans up.
{"driver":"Dir","has_auto_failover":false,"has_networks":true,"has_two_volumes":false,"is_pinned":false,"keeps_root_disk":false}
[{"Seconds":30},{"Restore":["Db","backup"]}]
[{"Seconds":3},{"Hold":"Db"}]
[{"Seconds":3},{"PowerCut":[{"Source":"Db"},3600]}]
[{"Seconds":21},"FenceConfirm"]
