// Offers this screen's address at a live master, once the master that served the page has died.

import { useQuery } from "@tanstack/react-query";
import { useRouterState } from "@tanstack/react-router";
import { useSyncExternalStore } from "react";
import { freshness } from "../api/freshness.ts";
import { Copy } from "./parts.tsx";

const probeMs = 3_000;

export function LiveAddress({ className }: { readonly className?: string }) {
  const master = useSyncExternalStore(freshness.subscribe, masterInUse);
  const screen = useRouterState({ select: ({ location }) => location.href });
  const isElsewhere = master !== "" && master !== location.host;
  // The page follows the leader, so it would not notice that its own master has died, or has returned.
  const { data: isHomeUp } = useQuery({
    queryKey: ["home"],
    enabled: isElsewhere,
    queryFn: async () => (await homeResponds()) || homeResponds(),
    refetchInterval: probeMs,
    refetchIntervalInBackground: true,
  });
  if (!isElsewhere || isHomeUp !== false) return null;
  const url = `${location.protocol}//${master}${screen}`;
  return (
    <p className={className}>
      <b>{location.host} is not responding,</b> so this page’s address does not work. To reload or
      share it, log in at{" "}
      <a className="address" href={url} target="_blank" rel="noreferrer">
        {url}
      </a>
      <Copy text={url} label="Copy the address" />
    </p>
  );
}

/** Empty while none responds. */
function masterInUse(): string {
  const { master, cutSince } = freshness.get();
  return cutSince === undefined ? master : "";
}

function homeResponds(): Promise<boolean> {
  return fetch("/livez", { cache: "no-store", signal: AbortSignal.timeout(probeMs) }).then(
    () => true,
    () => false,
  );
}
