# A reboot waits for the first backup, whose restic still runs.
{"driver":"Zfs","has_two_volumes":true,"is_pinned":false}
[{"Seconds":0},{"Reboot":[{"Source":"Db"},1]}]
