# The snapshot before an upgrade lacks a lost volume, which the standby still has.
{"driver":"Zfs","has_auto_failover":false,"has_two_volumes":true,"is_pinned":false}
[{"Seconds":30},{"PowerCut":[{"Source":"Db"},60]}]
[{"Seconds":21},"FenceConfirm"]
[{"Phase":["committed",7]},"DeleteClone"]
[{"Seconds":10},"RemoveAgent"]
[{"Seconds":21},"FenceConfirm"]
[{"Seconds":5},{"Restore":["Db","copy"]}]
[{"Seconds":10},{"Move":["Db",{"Third":"Db"}]}]
[{"Phase":["starting",29]},"Resume"]
[{"Seconds":10},{"DeclareVolume":1}]
[{"Seconds":3},{"Restore":["Db","upgrade"]}]
