# A restore that has lost one of two clones switches neither volume.
{"driver":"Zfs","has_two_volumes":true,"is_pinned":false}
[{"Seconds":10},{"Restore":["Db","backup"]}]
[{"Change":["app.",0]},"DeleteClone"]
