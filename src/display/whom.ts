// Formats an owner's name for display. The stored names "token", ":app:NAME" and ":outbox" would be meaningless after
// "by".

import { appOfOwner, outboxName, ownTokenName } from "../protocol/model/cluster.ts";

/** For a sentence. */
export function whom(by: string): string {
  return by === ownTokenName ? "the cluster's own token" : ownerText(by);
}

/** For the beginning of a sentence. A person's name keeps its case. */
export function who(by: string): string {
  const text = whom(by);
  return text === by ? by : text.charAt(0).toUpperCase() + text.slice(1);
}

/** For a narrow column. */
export function ownerText(by: string): string {
  if (by === ownTokenName) return "cluster's token";
  if (by === outboxName) return "the outbox";
  const app = appOfOwner(by);
  return app === undefined ? by : `app ${app}`;
}
