# A restore whose new member is removed after the commit has a way out.
{"driver":"Zfs","has_two_volumes":true,"is_pinned":false}
[{"Seconds":3},{"Restore":["Db","copy"]}]
[{"Phase":["committed",0]},"Kill"]
[{"Seconds":1},{"Remove":[{"Target":"Db"},25]}]
