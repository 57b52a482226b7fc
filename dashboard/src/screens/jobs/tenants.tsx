// Says in a dialog whose jobs it changes. A word in the filter may be one customer's name, and another one's id.

import { tenantsText } from "../actions/objects.ts";

export function Tenants({ jobs }: { readonly jobs: Parameters<typeof tenantsText>[0] }) {
  const tenants = tenantsText(jobs);
  return tenants ? <p className={tenants.isMixed ? "caution" : "dim"}>{tenants.text}</p> : null;
}
