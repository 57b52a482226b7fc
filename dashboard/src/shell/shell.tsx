// The frame around every screen: navigation, the cluster's health, and the age of the data.

import { Link, Outlet, useNavigate, useRouterState } from "@tanstack/react-router";
import { useEffect, useMemo, useState, useSyncExternalStore } from "react";
import { duration } from "../../../src/text/format.ts";
import { headlineOf } from "../ui/headline.ts";
import { useAccess } from "../api/access.ts";
import { freshness } from "../api/freshness.ts";
import { useLive } from "../api/live.ts";
import { usePointInTime } from "../api/point-in-time.ts";
import { isMounted, mountMode } from "../api/mount.ts";
import { isPaused, setPaused, subscribePaused } from "../api/pause.ts";
import { useMasters, useOverview, useStatusAt } from "../api/queries.ts";
import { loggedOut, noteLoggedOut, subscribeLogin } from "../api/logged-out.ts";
import { forgetSession } from "../api/session.ts";
import { ActionProvider } from "../screens/actions/action-dialog.tsx";
import { LoginNeeded } from "../screens/login.tsx";
import { Logout } from "../screens/logout.tsx";
import { Icon, type IconName } from "../ui/icons.tsx";
import { LiveAddress } from "../ui/live-address.tsx";
import { useNow } from "../ui/parts.tsx";
import { CliDialog, CliProvider } from "../ui/cli.tsx";
import { AsOfField } from "./as-of-field.tsx";
import { Banner } from "./banners.tsx";
import { HelpDialog } from "./help.tsx";
import { keysAreOn, turnKeys, useKeys } from "./keys.ts";
import { PointInTimeProvider, HistoricalBanner, Screen } from "./point-in-time.tsx";
import { SearchDialog } from "./search.tsx";
import { applyTheme, currentTheme, nextTheme } from "./theme.ts";
import { Prose } from "../ui/prose.tsx";

const sections: readonly { to: string; name: string; icon: IconName; key: string }[] = [
  { to: "/", name: "Overview", icon: "overview", key: "g o" },
  { to: "/jobs", name: "Jobs", icon: "jobs", key: "g j" },
  { to: "/apps", name: "Apps", icon: "apps", key: "g a" },
  { to: "/schedules", name: "Schedules", icon: "schedules", key: "g h" },
  { to: "/services", name: "Services", icon: "services", key: "g s" },
  { to: "/workers", name: "Workers", icon: "workers", key: "g w" },
  { to: "/queues", name: "Queues", icon: "queues", key: "g q" },
  { to: "/data", name: "Data", icon: "data", key: "g d" },
  { to: "/masters", name: "Masters", icon: "masters", key: "g m" },
  { to: "/events", name: "Events", icon: "events", key: "g e" },
  { to: "/incidents", name: "Incidents", icon: "incidents", key: "g i" },
];

export function Shell() {
  const out = useSyncExternalStore(subscribeLogin, loggedOut);
  const path = useRouterState({ select: (state) => state.location.pathname });
  if (path === "/login") return <Outlet />;
  if (out) return out.isLeaving ? <Logout /> : <LoginNeeded why={out.why} />;
  return (
    <CliProvider>
      <PointInTimeProvider>
        <ActionProvider>{isMounted ? <MountedFrame /> : <Frame />}</ActionProvider>
      </PointInTimeProvider>
    </CliProvider>
  );
}

type Open = "none" | "search" | "help" | "cli";

function Frame() {
  const [open, setOpen] = useState<Open>("none");
  const [keysOn, setKeysOn] = useState(keysAreOn);
  const [theme, setTheme] = useState(currentTheme);
  const paused = useSyncExternalStore(subscribePaused, isPaused);
  const pointInTime = usePointInTime();
  const isHistorical = pointInTime !== undefined;
  const navigate = useNavigate();
  useEffect(() => applyTheme(theme), [theme]);
  const actions = useMemo(
    () => ({
      "/": () => setOpen("search"),
      "?": () => setOpen("help"),
      c: () => setOpen("cli"),
      p: () => isHistorical || setPaused(!isPaused()),
      t: () => setTheme(nextTheme),
      ...Object.fromEntries(sections.map(({ key, to }) => [key, () => void navigate({ to })])),
    }),
    [navigate, isHistorical],
  );
  useKeys(actions, keysOn);
  /** A dialog's close event fires late, so it must not close another dialog that has opened since. */
  const closes = (one: Open) => () => setOpen((now) => (now === one ? "none" : now));
  return (
    <div className="frame">
      {isHistorical ? null : <Following />}
      <InTouch isHistorical={isHistorical} />
      <a className="skip" href="#main">
        Skip to content
      </a>
      <Nav />
      <header className="top">
        {isHistorical ? <HistoricalVerdict /> : <Verdict />}
        <span className="grow" />
        {isHistorical ? null : <Freshness paused={paused} />}
        <AsOfField keysOn={keysOn} />
        <button type="button" className="find" aria-label="Search" onClick={actions["/"]}>
          <Icon name="search" /> <span>Search</span> <kbd aria-hidden="true">/</kbd>
        </button>
        <Tool icon="terminal" label="CLI: this screen as commands" onClick={actions.c} text="CLI" />
        {isHistorical ? null : <PauseTool paused={paused} />}
        <Tool icon="theme" label={`Theme: ${theme}`} onClick={actions.t} />
        <Tool icon="keyboard" label="Keyboard help" onClick={actions["?"]} />
        <Account />
      </header>
      <div role="status" aria-live="polite" className="banners">
        {pointInTime ? <HistoricalBanner pointInTime={pointInTime} /> : <Banner paused={paused} />}
        <LiveAddress className="banner calm" />
      </div>
      <main id="main" tabIndex={-1}>
        <Screen />
      </main>
      <SearchDialog open={open === "search"} onClose={closes("search")} />
      <CliDialog open={open === "cli"} onClose={closes("cli")} />
      <HelpDialog
        open={open === "help"}
        onClose={closes("help")}
        keysOn={keysOn}
        onKeys={(on) => {
          turnKeys(on);
          setKeysOn(on);
        }}
      />
    </div>
  );
}

/** An application's page has only the screens of jobs, and the application's login. */
function MountedFrame() {
  const [theme, setTheme] = useState(currentTheme);
  const paused = useSyncExternalStore(subscribePaused, isPaused);
  useEffect(() => applyTheme(theme), [theme]);
  useLive();
  return (
    <div className="frame mounted">
      <header className="top">
        <Link to="/jobs">
          <b>Skein</b>
        </Link>
        {mountMode === "read-only" ? <span className="dim">read-only</span> : null}
        <span className="grow" />
        <Freshness paused={paused} />
        <PauseTool paused={paused} />
        <Tool icon="theme" label={`Theme: ${theme}`} onClick={() => setTheme(nextTheme)} />
      </header>
      <div role="status" aria-live="polite" className="banners">
        <Banner paused={paused} />
      </div>
      <main id="main" tabIndex={-1}>
        <Screen />
      </main>
    </div>
  );
}

/** Follows the present for as long as it is mounted. */
function Following() {
  useLive();
  return null;
}

/**
 * Learns the other masters, so that the client can fail over if this one dies. A past view has no stream, so only
 * these requests tell it that its session has ended.
 */
function InTouch({ isHistorical }: { readonly isHistorical: boolean }) {
  useMasters({ inBackground: isHistorical });
  return null;
}

function PauseTool({ paused }: { readonly paused: boolean }) {
  const label = paused ? "Resume" : "Pause";
  return <Tool icon={paused ? "play" : "pause"} label={label} onClick={() => setPaused(!paused)} />;
}

function Account() {
  const { person } = useAccess();
  return (
    <>
      {person ? (
        <span className="person" title={`Logged in as ${person.name}, ${person.role}`}>
          <span className="hidden">Logged in as </span>
          <bdi>{person.name}</bdi> <span className="dim">{person.role}</span>
        </span>
      ) : null}
      <Tool icon="out" label="Log out" onClick={logOut} />
    </>
  );
}

function logOut(): void {
  forgetSession();
  noteLoggedOut({ isLeaving: true });
}

function Tool(props: {
  readonly icon: IconName;
  readonly label: string;
  readonly text?: string;
  readonly onClick: () => void;
}) {
  const { icon, label, text, onClick } = props;
  return (
    <button type="button" className="tool" aria-label={label} title={label} onClick={onClick}>
      <Icon name={icon} />
      {text === undefined ? null : (
        <span>
          <Prose text={text} />
        </span>
      )}
    </button>
  );
}

function Nav() {
  return (
    <nav aria-label="Screens">
      <Link to="/" className="brand" aria-label="Skein, Overview">
        <svg viewBox="0 0 32 32" aria-hidden="true">
          <path d="M5 12c7-8 15 18 22 10M5 18c7-8 15 18 22 10M5 6c7-8 15 18 22 10" />
        </svg>
        <span>Skein</span>
      </Link>
      <ul>
        {sections.map(({ to, name, icon }) => (
          <li key={to}>
            <Link to={to} activeOptions={{ exact: to === "/", includeSearch: false }}>
              <Icon name={icon} />
              <span>{name}</span>
            </Link>
          </li>
        ))}
      </ul>
    </nav>
  );
}

const levelLabels = { ok: "Healthy", warn: "Warning", bad: "Unhealthy" } as const;

function Verdict() {
  const { data } = useOverview();
  const isTold = useRouterState({ select: (state) => state.location.pathname === "/" });
  if (!data) return <span className="verdict dim">Loading …</span>;
  return (
    <>
      <Link to="/" className={`verdict level-${data.level}`} title={data.verdict}>
        <span className="dot" aria-hidden="true" />
        <b>{levelLabels[data.level]}</b>
      </Link>
      {isTold || data.level === "ok" ? null : (
        <p className="verdict-words">
          <Prose text={headlineOf(data)} />
        </p>
      )}
    </>
  );
}

function HistoricalVerdict() {
  const verdict = useStatusAt(usePointInTime()?.at).data?.verdict;
  const isTold = useRouterState({ select: (state) => state.location.pathname === "/" });
  return (
    <>
      <Link to="/" className="verdict" title={verdict}>
        <b>Then</b>
      </Link>
      {isTold ? null : (
        <p className="verdict-words">
          <Prose text={verdict} />
        </p>
      )}
    </>
  );
}

function Freshness({ paused }: { readonly paused: boolean }) {
  const { at, master, cutSince, index, tick } = useSyncExternalStore(
    freshness.subscribe,
    freshness.get,
  );
  const now = useNow();
  const ageMs = Math.max(0, now - at);
  const answered = `Served by ${master}, as of batch ${index} of the journal`;
  const title = tick
    ? `${answered}. Batch ${tick.index}, term ${tick.term}, reported by ${tick.master}, which ${tick.leads ? "is the leader" : "is a standby"}; its state is at most ${duration(tick.ageMs)} old`
    : answered;
  if (at === 0) return null;
  const isStale = cutSince !== undefined || ageMs > 6_000;
  const word = paused ? "paused" : isStale ? `${duration(ageMs)} old` : "live";
  return (
    <span className={`fresh ${paused || isStale ? "stale" : ""}`} title={title}>
      {word}
    </span>
  );
}
