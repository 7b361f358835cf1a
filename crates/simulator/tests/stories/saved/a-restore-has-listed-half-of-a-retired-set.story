# The command pauses between its lists of volumes and of root disks, while the app moves.
{"driver":"Zfs","has_auto_failover":false,"has_networks":true,"has_two_volumes":true,"is_pinned":true,"keeps_root_disk":true}
[{"Seconds":30},{"Restore":["Db","upgrade"]}]
[{"Request":22},{"Pause":130}]
[{"Phase":["starting",0]},{"Move":["Db",{"Target":"Db"}]}]
[{"Seconds":60},{"Start":"Db"}]
