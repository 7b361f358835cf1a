# Run with `tofu test` in the module's folder. These tests only plan, and need no cluster.

variables {
  devices          = ["pi-1", "shed"]
  device_passwords = { pi-1 = "0123456789abcdef", shed = "fedcba9876543210" }
  admin_password   = "correct-horse-battery"
  certificate      = "a certificate"
  private_key      = "a key"
}

provider "homelab" {
  endpoints = ["unix:///nowhere/unix.socket"]
}

run "each_device_has_a_user_and_the_file_has_no_password" {
  command = plan

  assert {
    condition     = strcontains(local.config, "user: \"device-pi-1\"\n      password: $PASSWORD_pi_1\n") && strcontains(local.config, "device-shed")
    error_message = "A device has no user, or its password isn't a variable."
  }
}

run "a_name_with_a_wildcard_is_refused" {
  command = plan

  variables {
    devices          = ["*"]
    device_passwords = { "*" = "0123456789abcdef" }
  }

  expect_failures = [var.devices]
}

run "a_device_without_a_password_is_refused" {
  command = plan

  variables {
    device_passwords = { shed = "fedcba9876543210" }
  }

  expect_failures = [var.device_passwords]
}

run "a_password_with_a_quote_is_refused" {
  command = plan

  variables {
    admin_password = "0123456789abcdef\""
  }

  expect_failures = [var.admin_password]
}

run "a_device_with_the_password_of_the_administrator_is_refused" {
  command = plan

  variables {
    admin_password = "0123456789abcdef"
  }

  expect_failures = [var.admin_password]
}
