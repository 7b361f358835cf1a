# The agent must not start an app empty that has only its backups left.
{"driver":"Zfs","has_two_volumes":false,"is_pinned":false}
[{"Seconds":3},{"Move":["Store",{"Third":"Db"}]}]
[{"Seconds":30},"DeleteCopy"]
[{"Seconds":1},{"Remove":[{"Source":"Db"},25]}]
