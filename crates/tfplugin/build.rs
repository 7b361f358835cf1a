//! Generates the protobuf types with `protox`, so that builds don't need `protoc`. Only the `testing` feature uses the
//! generated client; without that feature the linker drops it.

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let folder = "../../proto";
    println!("cargo:rerun-if-changed={folder}");
    let descriptors = protox::compile(["tfplugin6.proto", "grpc_controller.proto"], [folder])?;
    tonic_prost_build::configure()
        .build_transport(false)
        .generate_default_stubs(true)
        .compile_fds(descriptors)?;
    Ok(())
}
