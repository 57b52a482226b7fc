// Says when the page is not current, or its address no longer works.

import { useSyncExternalStore } from "react";
import { duration } from "../../../src/text/format.ts";
import { freshness } from "../api/freshness.ts";
import { isMounted } from "../api/mount.ts";
import { setPaused } from "../api/pause.ts";
import { isTunnelled } from "../api/session.ts";
import { useNow } from "../ui/parts.tsx";

/** A shorter outage gets no banner. */
const bannerAfterMs = 2_500;

export function Banner({ paused }: { readonly paused: boolean }) {
  const { cutSince, at, isTurnedAway } = useSyncExternalStore(freshness.subscribe, freshness.get);
  const now = useNow();
  const age = at === 0 ? "" : `What you see is ${duration(Math.max(0, now - at))} old. `;
  if (isTurnedAway) {
    return (
      <p className="banner">
        <b>The application refuses this page, so your login has probably ended.</b> {age}
        <button type="button" onClick={() => location.reload()}>
          Reload to log in
        </button>
      </p>
    );
  }
  if (cutSince !== undefined && now - cutSince > bannerAfterMs) {
    return (
      <p className="banner">
        <b>No master is reachable{isMounted ? ", or your login has expired" : ""}.</b> {age}
        The cluster may still be running. This page keeps retrying.
        {isTunnelled() ? (
          <>
            {" "}
            If <code>skein ui</code> has stopped, the session has ended with it. Run it again.
          </>
        ) : null}
      </p>
    );
  }
  return paused ? (
    <p className="banner calm">
      <b>Paused.</b> This page is not updating.{" "}
      <button type="button" onClick={() => setPaused(false)}>
        Resume
      </button>
    </p>
  ) : null;
}
