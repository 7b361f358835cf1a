//! Tests of the simulator itself, with raw HTTP requests and with the product's client.

mod archive;
mod client;
mod exchanges;
mod fixture;
mod members;
mod races;
mod scale;
mod volumes;
