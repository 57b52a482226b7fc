// The etcd for tests: the one that SKEIN_TEST_ETCD names, to try another version; else see find-tool.ts.

import { existsSync } from "node:fs";
import { findTool, howToGet } from "./find-tool.ts";

const etcd = { name: "etcd", debian: "etcd-server" };

/** To be printed by whoever skips: what to do to have these tests run. */
export const howToGetEtcd = howToGet(etcd);

export function findEtcd(): string | undefined {
  const named = process.env["SKEIN_TEST_ETCD"];
  if (named === undefined || named === "") return findTool(etcd);
  if (!existsSync(named)) throw new Error(`SKEIN_TEST_ETCD names ${named}, which is not there`);
  return named;
}
