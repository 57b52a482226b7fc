// What the shell does in the past (X9): it finds the moment, says that the page shows it, and shows a screen
// only if a master can answer for that moment.

import { Link, Outlet, useMatches, useSearch } from "@tanstack/react-router";
import { useMemo, type ReactNode } from "react";
import { SkeinError } from "../../../src/client/index.ts";
import { parseWhen } from "../../../src/protocol/past/as-of.ts";
import { MomentContext, toNow, useMoment, type Moment } from "../api/moment.ts";
import { useStatusAt } from "../api/queries.ts";
import { dayAndTime, exactTime, localTimes } from "../ui/format.ts";
import { Loading, LoadError } from "../ui/parts.tsx";
import { wallOf } from "./as-of-field.tsx";

export function MomentProvider({ children }: { readonly children: ReactNode }) {
  const at = useSearch({ from: "__root__", select: (search) => search.at?.toString() });
  const asOf = useStatusAt(at).data?.asOf;
  const moment = useMemo(() => (at === undefined ? undefined : { at, asOf }), [at, asOf]);
  return <MomentContext.Provider value={moment}>{children}</MomentContext.Provider>;
}

export function PastBand({ moment }: { readonly moment: Moment }) {
  const { asOf } = moment;
  const wall = wallOf(moment);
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
  const moment = useMoment();
  const noPast = useMatches({ select: (matches) => matches.at(-1)?.staticData.noPast });
  const { error } = useStatusAt(moment?.at);
  if (!moment) return <Outlet />;
  if (noPast !== undefined) return <NoPast why={noPast} />;
  // The key drops whatever a screen has kept from another moment.
  if (moment.asOf) return <Outlet key={moment.at} />;
  const failure = parseWhen(moment.at) ? error : notAMoment(moment.at);
  return (
    <div className="page">
      <h1 className="hidden">The past</h1>
      {failure ? <LoadError error={failure} what="This moment" /> : <Loading what="this moment" />}
    </div>
  );
}

function NoPast({ why }: { readonly why: string }) {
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

const notAMoment = (at: string): SkeinError =>
  new SkeinError("bad_request", `“${at.slice(0, 64)}” in the URL is not a valid time.`, {
    hint: "Choose a time in the “as of” field.",
  });
