# The destroy of the agents ends the backup that they have begun.
{"driver":"Zfs","has_auto_failover":false,"has_two_volumes":true,"is_pinned":true}
[{"Seconds":0},"Backup"]
[{"Seconds":3},"RemoveAgent"]
[{"Seconds":3},{"Reboot":[{"Source":"Db"},3]}]
[{"Seconds":3},{"Abort":"Db"}]
[{"Change":["reboot.",0]},{"FillPool":[{"Target":"Db"},3]}]
[{"Seconds":15},{"Move":["Db",{"Target":"Db"}]}]
[{"Seconds":3},"AddAgent"]
[{"Seconds":3},{"Move":["Reader",{"Target":"Reader"}]}]
[{"Phase":["starting",32]},{"PullCable":[{"Source":"Db"},3600]}]
[{"Seconds":21},"FenceConfirm"]
