/** Quotes a text for PromQL. Grafana would fill in a bare `$name` within it. */
const quoted = (text: string): string => JSON.stringify(text).replaceAll('$', '\\x24');

/**
 * Renders a metric with its labels, for example `up{cluster="analytics", host="10.0.0.1"}`.
 * @param matchers further conditions in PromQL, for example `host=~"10.*"`
 */
export const seriesSelector = (
  metric: string,
  labels: Readonly<Record<string, string>>,
  matchers: readonly string[] = [],
): string =>
  `${metric}{${[...Object.entries(labels).map(([name, value]) => `${name}=${quoted(value)}`), ...matchers].join(', ')}}`;
