// Writes the text of a systemd unit. The quoting follows systemd.syntax(7) and systemd.service(5).

import { graceMsAmong } from "../daemon/grace-flag.ts";
import { exitCodes } from "../process/exit-codes.ts";
import { usageError } from "../text/errors.ts";

export interface Unit {
  readonly description: string;
  readonly user: string;
  readonly program: string;
  readonly args: readonly string[];
  /** The options that the command remembers from an earlier start. Those in `args` take precedence. */
  readonly remembered: readonly string[];
  readonly dataDir: string;
  readonly env: Readonly<Record<string, string>>;
  /** Only root may listen on a port below 1024, unless the unit grants it. */
  readonly bindsLowPort?: boolean;
  readonly memoryMax: string | undefined;
  readonly tasksMax: string | undefined;
}

export function unitText(unit: Unit): string {
  const { memoryMax, tasksMax } = unit;
  // systemd expands variables in a program's arguments, but not in its path or in other settings.
  const args = unit.args.map((arg) => arg.replaceAll("$", () => "$$"));
  const env = Object.entries({ ...unit.env, SKEIN_DATA: unit.dataDir });
  const ceilings = [
    ...(memoryMax === undefined ? [] : [`MemoryMax=${memoryMax}`]),
    ...(tasksMax === undefined ? [] : [`TasksMax=${tasksMax}`]),
  ];
  const graceMs = graceMsAmong([...unit.remembered, ...unit.args], unit.env);
  return [
    "[Unit]",
    `Description=${unit.description}`,
    "Wants=network-online.target",
    "After=network-online.target",
    `RequiresMountsFor=${quoted(unit.dataDir)}`,
    "StartLimitIntervalSec=0",
    "",
    "[Service]",
    `User=${unit.user}`,
    ...(unit.bindsLowPort ? ["AmbientCapabilities=CAP_NET_BIND_SERVICE"] : []),
    ...env.map(([name, value]) => `Environment=${quoted(`${name}=${value}`)}`),
    `ExecStart=${[unit.program, ...args].map(quoted).join(" ")}`,
    "SyslogIdentifier=%N",
    "# Only the main process gets SIGTERM, so that running tasks can finish.",
    "KillMode=mixed",
    `TimeoutStopSec=${Math.max(120, Math.ceil(graceMs / 1_000) + 30)}`,
    "Restart=on-failure",
    "RestartSec=500ms",
    "# Restarting does not fix invalid options or a revoked or expired token.",
    `RestartPreventExitStatus=${exitCodes.usage} ${exitCodes.unauthorized}`,
    "# A task that runs out of memory must not stop the service.",
    "OOMPolicy=continue",
    ...(ceilings.length > 0 ? ["# These limits apply to all processes together."] : []),
    ...ceilings,
    "",
    "[Install]",
    "WantedBy=multi-user.target",
    "",
  ].join("\n");
}

function quoted(word: string): string {
  if (/\p{Cc}/u.test(word)) {
    const message = `A unit cannot contain ${JSON.stringify(word)}, because it includes a control character.`;
    throw usageError(message, "Remove the line break or other control character.");
  }
  if (/^[\w@+=:,./-]+$/.test(word)) return word;
  return `"${word.replaceAll(/["\\]/g, "\\$&").replaceAll("%", "%%")}"`;
}
