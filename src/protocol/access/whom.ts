// Names the holder of a token in a sentence.

import { ownTokenName } from "../model/cluster.ts";

/** The name of the cluster's own token is "token", which says nothing after "by". */
export function whom(by: string): string {
  return by === ownTokenName ? "the cluster's own token" : by;
}
