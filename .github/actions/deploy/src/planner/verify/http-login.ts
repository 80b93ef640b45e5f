import { abbreviateList } from '#compiler/base/message-text.ts';
import { POWERS_BY_KEY } from '#compiler/firewall/admissions.ts';
import type { ClusterView } from '../world/cluster-view.ts';
import { hostOfPrometheusWithLogin, readersWithoutLogin } from '../world/firewall/http-login.ts';
import type { Deviation } from './deviation.ts';

/** Names those who keep the BEs from asking for a login, and a Prometheus of ours that has none. */
export function httpLoginDeviations(view: ClusterView): Deviation[] {
  const prometheus = hostOfPrometheusWithLogin(view.desired)?.address;
  const others = readersWithoutLogin(view).filter(address => address !== prometheus);
  const lacksUser =
    view.rows?.lacks_user_admin === true &&
    view.machines.get(prometheus ?? '')?.metrics_login === 'password-only';

  return [
    ...(others.length === 0 ? [] : [foreignReadersDeviation(others)]),
    ...(lacksUser ? [missingUserDeviation(view)] : []),
  ];
}

const WARNING = { kind: 'http-login', severity: 'warning', node: null } as const;

const foreignReadersDeviation = (readers: readonly string[]): Deviation => ({
  ...WARNING,
  expected: 'BEs that ask for a login on their HTTP port',
  found: `readers of metrics: ${readers.join(', ')}`,
  message: `The BEs ask for no login on their HTTP port, because that would lock out ${abbreviateList(readers, 5)}, which reads their metrics. So each loader can ${POWERS_BY_KEY.loaders}.`,
  hint: 'Give that reader a StarRocks user without privileges, in Prometheus as `basic_auth`. Then write `enable_http_auth: true` under `be_conf`, and deploy.',
});

const missingUserDeviation = ({ desired: { user } }: ClusterView): Deviation => ({
  ...WARNING,
  expected: 'a StarRocks user for Prometheus',
  found: `${user} may not create users`,
  message: `Prometheus cannot read a BE that asks for a login on its HTTP port, because ${user} may not create a user for it.`,
  hint: `As root, run \`GRANT user_admin TO '${user}'; SET DEFAULT ROLE ALL TO '${user}'\`, and deploy. You can then revoke that role.`,
});
