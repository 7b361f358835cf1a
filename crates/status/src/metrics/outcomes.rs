//! The counters of fence probes and recoveries. Each outcome has its series from the start, so that `increase` sees the first one.

use std::fmt;

use domain_automation::agent::outcomes::Outcomes;
use prometheus_client::encoding::{EncodeMetric, MetricEncoder};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::registry::Registry;

pub(super) fn add(registry: &mut Registry, outcomes: Outcomes) {
    let (probes, recoveries) = (outcomes.fence_probes, outcomes.recoveries);
    registry.register(
        "agent_fence_probes",
        "Questions of this agent whether the lease of an offline member has ended",
        ByOutcome([
            ("ended", probes.ended),
            ("unproven", probes.unproven),
            ("failed", probes.failed),
        ]),
    );
    registry.register(
        "agent_recoveries",
        "Attempts of this agent to bring data of a failed member to another one",
        ByOutcome([
            ("succeeded", recoveries.succeeded),
            ("failed", recoveries.failed),
        ]),
    );
}

#[derive(Debug)]
struct ByOutcome<const N: usize>([(&'static str, u64); N]);

impl<const N: usize> EncodeMetric for ByOutcome<N> {
    fn encode(&self, mut encoder: MetricEncoder) -> fmt::Result {
        for (outcome, count) in self.0 {
            let labels = [("outcome", outcome)];
            ConstCounter::new(count).encode(encoder.encode_family(&labels)?)?;
        }
        Ok(())
    }

    fn metric_type(&self) -> MetricType {
        MetricType::Counter
    }
}
