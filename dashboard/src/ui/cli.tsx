// The dialog that shows the current screen as CLI commands. Each screen registers its own with `useCli`.

import { createContext, useContext, useEffect, useState, type ReactNode } from "react";
import { shellWord } from "../../../src/text/shell/command-line.ts";
import { usePointInTime } from "../api/point-in-time.ts";
import { Dialog } from "./dialog.tsx";
import { Command } from "./parts.tsx";

export interface CliLine {
  readonly does: string;
  readonly command: string;
}

const LinesContext = createContext<readonly CliLine[]>([]);
/** This is a context of its own, so that a screen is not rendered again when it registers its lines. */
const RegisterContext = createContext<(lines: readonly CliLine[]) => void>(() => {});

export function CliProvider({ children }: { readonly children: ReactNode }) {
  const [lines, set] = useState<readonly CliLine[]>([]);
  return (
    <RegisterContext.Provider value={set}>
      <LinesContext.Provider value={lines}>{children}</LinesContext.Provider>
    </RegisterContext.Provider>
  );
}

export function useCli(lines: readonly CliLine[]): void {
  const set = useContext(RegisterContext);
  const at = usePointInTime()?.at;
  const text = JSON.stringify(at === undefined ? lines : linesAt(lines, at));
  useEffect(() => {
    set(JSON.parse(text) as CliLine[]);
    return () => set([]);
  }, [text, set]);
}

const takesAt = /^skein (status|why|(job|task|worker|queue|service|schedule) (list|get))\b/;

/** Keeps the commands that can show the point in time. The others would read or change the present. */
function linesAt(lines: readonly CliLine[], at: string): CliLine[] {
  return lines
    .filter(({ command }) => takesAt.test(command))
    .map(({ does, command }) => ({ does, command: `${command} --at ${shellWord(at)}` }));
}

export function CliDialog(props: { readonly open: boolean; readonly onClose: () => void }) {
  const lines = useContext(LinesContext);
  return (
    <Dialog title="This screen as commands" {...props}>
      {lines.length === 0 ? <p className="dim">This screen has no equivalent command.</p> : null}
      <dl className="commands">
        {lines.map(({ does, command }) => (
          <div key={command}>
            <dt>{does}</dt>
            <dd>
              <Command text={command} />
            </dd>
          </div>
        ))}
      </dl>
    </Dialog>
  );
}
