// The keyboard help dialog, opened with `?`. Single-key shortcuts can be turned off (WCAG 2.1.4).

import { Dialog } from "../ui/dialog.tsx";

const keyHelp: readonly (readonly [keys: string, does: string])[] = [
  ["/  or  Ctrl K", "search, or jump to an id"],
  ["g o  ·  g j  ·  g w", "go to Overview · Jobs · Workers"],
  ["g a  ·  g h", "go to Apps · Schedules"],
  ["g s  ·  g q  ·  g d", "go to Services · Queues · Data"],
  ["g m  ·  g e  ·  g i", "go to Masters · Events · Incidents"],
  ["[  ·  ]  ·  n", "step back in time · forward · back to now"],
  ["j  ·  k", "next · previous row"],
  ["Enter  ·  x", "open · select the row"],
  ["c", "this screen as commands"],
  ["p", "pause, resume"],
  ["t", "theme: system, light, dark"],
  ["?", "this help"],
];

export function HelpDialog(props: {
  readonly open: boolean;
  readonly onClose: () => void;
  readonly keysOn: boolean;
  readonly onKeys: (on: boolean) => void;
}) {
  const { open, onClose, keysOn, onKeys } = props;
  return (
    <Dialog title="Keyboard" open={open} onClose={onClose}>
      <dl className="keys">
        {keyHelp.map(([keys, does]) => (
          <div key={keys}>
            <dt>
              <kbd>{keys}</kbd>
            </dt>
            <dd>{does}</dd>
          </div>
        ))}
      </dl>
      <label className="check">
        <input
          type="checkbox"
          checked={keysOn}
          onChange={(event) => onKeys(event.target.checked)}
        />
        Enable single-key shortcuts
      </label>
    </Dialog>
  );
}
