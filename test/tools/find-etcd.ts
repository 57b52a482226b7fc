// Finds etcd with find-tool.ts. To test another version, set SKEIN_TEST_ETCD to its path.

import { existsSync } from "node:fs";
import { findTool, howToGet } from "./find-tool.ts";

const etcd = { name: "etcd", debian: "etcd-server" };

/** The hint to print when tests are skipped because etcd is missing. */
export const howToGetEtcd = howToGet(etcd);

export function findEtcd(): string | undefined {
  const named = process.env["SKEIN_TEST_ETCD"];
  if (named === undefined || named === "") return findTool(etcd);
  if (!existsSync(named)) throw new Error(`SKEIN_TEST_ETCD names ${named}, which is not there`);
  return named;
}
