// What the shell does in a historical view (X9): it finds the point in time, says that the page shows it, and shows a screen
// only if a master can answer for that point in time.

import { Link, Outlet, useMatches, useSearch } from "@tanstack/react-router";
import { useMemo, type ReactNode } from "react";
import { SkeinError } from "../../../src/client/index.ts";
import { parseWhen } from "../../../src/protocol/point-in-time/as-of.ts";
import {
  PointInTimeContext,
  toNow,
  usePointInTime,
  type PointInTime,
} from "../api/point-in-time.ts";
import { useStatusAt } from "../api/queries.ts";
import { dayAndTime, exactTime, localTimes } from "../ui/format.ts";
import { Loading, LoadError } from "../ui/parts.tsx";
import { wallOf } from "./as-of-field.tsx";

export function PointInTimeProvider({ children }: { readonly children: ReactNode }) {
  const at = useSearch({ from: "__root__", select: (search) => search.at?.toString() });
  const asOf = useStatusAt(at).data?.asOf;
  const pointInTime = useMemo(() => (at === undefined ? undefined : { at, asOf }), [at, asOf]);
  return <PointInTimeContext.Provider value={pointInTime}>{children}</PointInTimeContext.Provider>;
}

export function HistoricalBanner({ pointInTime }: { readonly pointInTime: PointInTime }) {
  const { asOf } = pointInTime;
  const wall = wallOf(pointInTime);
  return (
    <div className="banner past">
      <p>
        <b>Viewing the past{wall === undefined ? "." : ": "}</b>
        {wall === undefined ? null : (
          <b title={exactTime(wall)}>{dayAndTime(wall, { zone: true })}.</b>
        )}{" "}
        {asOf ? `The last change was batch ${asOf.batch}, at ${localTimes(asOf.recorded)}.` : ""}
      </p>
      <Link to="." search={toNow} className="button" activeOptions={{ exact: true }}>
        Back to now
      </Link>
      {asOf?.silentUntil === undefined ? null : (
        <p className="caveat">
          Nothing was recorded from {dayAndTime(asOf.recorded)} to {dayAndTime(asOf.silentUntil)}.
          The cluster may have been down.
        </p>
      )}
      {asOf?.contradiction === undefined ? null : (
        <p className="caveat tone-bad">
          {asOf.contradiction} Open the dashboard of another master.
        </p>
      )}
    </div>
  );
}

/** The screen that the address names. */
export function Screen() {
  const pointInTime = usePointInTime();
  const noHistory = useMatches({ select: (matches) => matches.at(-1)?.staticData.noHistory });
  const { error } = useStatusAt(pointInTime?.at);
  if (!pointInTime) return <Outlet />;
  if (noHistory !== undefined) return <NoHistory why={noHistory} />;
  // The key drops whatever a screen has kept from another point in time.
  if (pointInTime.asOf) return <Outlet key={pointInTime.at} />;
  const failure = parseWhen(pointInTime.at) ? error : invalidTime(pointInTime.at);
  return (
    <div className="page">
      <h1 className="hidden">Historical state</h1>
      {failure ? (
        <LoadError error={failure} what="This point in time" />
      ) : (
        <Loading what="this point in time" />
      )}
    </div>
  );
}

function NoHistory({ why }: { readonly why: string }) {
  return (
    <div className="page">
      <h1>This screen has no history</h1>
      <p>{why}</p>
      <p>
        <Link to="." search={toNow} className="button">
          Show the current state
        </Link>
      </p>
    </div>
  );
}

const invalidTime = (at: string): SkeinError =>
  new SkeinError("bad_request", `“${at.slice(0, 64)}” in the URL is not a valid time.`, {
    hint: "Choose a time in the “as of” field.",
  });
