# The standby has later writes than the failover uses, and the member with the rescue volume is removed.
{"driver":"Zfs","has_auto_failover":true,"has_networks":true,"has_two_volumes":true,"is_pinned":false,"keeps_root_disk":false}
[{"Seconds":30},{"PullCable":[{"Source":"Db"},40]}]
[{"Seconds":0},{"Stop":"Db"}]
[{"Seconds":30},"Backup"]
[{"Change":["app.",3]},"Resume"]
[{"Seconds":21},"FenceConfirm"]
[{"Seconds":10},"DeleteCopy"]
[{"Seconds":10},{"Restore":["Db","upgrade"]}]
[{"Seconds":60},{"Start":"Db"}]
[{"Seconds":30},{"Move":["Db",{"Third":"Db"}]}]
[{"Seconds":20},{"Remove":[{"Source":"Db"},25]}]
