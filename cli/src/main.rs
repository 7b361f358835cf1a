//! The program `homelabctl`. Its code is a library, because the agent runs some of its commands for the console.

fn main() -> std::process::ExitCode {
    homelabctl::main()
}
