//! A family of gauges whose values never change. Unlike the library's `Family`, it keeps the order of its series.

use std::fmt;

use prometheus_client::encoding::{EncodeMetric, MetricEncoder};
use prometheus_client::metrics::MetricType;

/// The `N` labels and the value of each series.
#[derive(Debug)]
pub(super) struct Gauges<const N: usize>(Vec<(Labels<N>, i64)>);

type Labels<const N: usize> = [(&'static str, String); N];

impl<const N: usize> FromIterator<(Labels<N>, i64)> for Gauges<N> {
    fn from_iter<I: IntoIterator<Item = (Labels<N>, i64)>>(series: I) -> Self {
        Self(series.into_iter().collect())
    }
}

impl<const N: usize> EncodeMetric for Gauges<N> {
    fn encode(&self, mut encoder: MetricEncoder) -> fmt::Result {
        self.0
            .iter()
            .try_for_each(|(labels, value)| encoder.encode_family(labels)?.encode_gauge(value))
    }

    fn metric_type(&self) -> MetricType {
        MetricType::Gauge
    }
}

pub(super) fn count(number: usize) -> i64 {
    number.try_into().unwrap_or(i64::MAX)
}
