# A data record that this release can't read is not replaced.
{"driver":"Zfs","has_two_volumes":true,"is_pinned":false}
[{"Seconds":3},{"NewerRecord":["Db",130]}]
