// Who is logged in, and what that role allows (D10). The page only hides actions: masters decide.

import { useQuery } from "@tanstack/react-query";
import type { JobView } from "../../../src/client/index.ts";
import { may } from "../../../src/protocol/access/may.ts";
import { client } from "./client.ts";
import { useIsHistorical } from "./point-in-time.ts";
import { isMounted, mountMode } from "./mount.ts";

export interface Access {
  /** Undefined until it is known, and for the cluster's own token in a cluster on one machine. */
  readonly person: { readonly name: string; readonly role: string } | undefined;
  /** Whether other machines can join the cluster. */
  readonly listens: boolean;
  readonly maySubmit: boolean;
  readonly mayOperate: boolean;
  /** Whether the role may change this job or service. A named job belongs to all who may submit. */
  readonly mayChange: (owned: Pick<JobView, "by" | "app">) => boolean;
}

const askAgainMs = 2_000;

export function useAccess(): Access {
  const { data } = useQuery({
    queryKey: ["whoami"],
    enabled: !isMounted,
    queryFn: ({ signal }) => client.whoami({ signal }),
    // A token's name and role never change.
    staleTime: Infinity,
    refetchInterval: ({ state }) => (state.data ? false : askAgainMs),
  });
  // Nobody acts in a historical view, because the action would hit the present (X9).
  const isHistorical = useIsHistorical();
  const isAmong = (roles: readonly string[]) =>
    !isHistorical && (isMounted ? mountMode === "read-write" : roles.includes(data?.role ?? ""));
  const maySubmit = isAmong(may.submit);
  const mayOperate = isAmong(may.operate);
  const listens = data !== undefined && data.pin !== null;
  const own = listens ? { name: "Cluster’s token", role: "admin" } : undefined;
  return {
    person: data?.own ? own : data,
    listens,
    maySubmit,
    mayOperate,
    mayChange: ({ by, app }) =>
      mayOperate || (maySubmit && (app !== undefined || by === data?.name)),
  };
}
