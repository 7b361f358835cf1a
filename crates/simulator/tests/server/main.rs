//! Tests of the simulator itself, with raw HTTP requests and with the product's client.

mod archive;
mod asking;
mod client;
mod exchanges;
mod members;
mod races;
mod scale;
