# Every night, the agent runs this command in the app `db`.
resource "homelab_job" "vacuum" {
  name     = "vacuum"
  schedule = "30 3 * * *"
  timezone = "Europe/Vienna"

  exec = {
    app     = "db" # or homelab_app.db.name
    command = ["vacuumdb", "--username", "postgres", "--all", "--analyze"]
  }
}
