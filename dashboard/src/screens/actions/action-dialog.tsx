// The one dialog that shows the form of an action, and the button that opens it. The dialog belongs to the shell
// and not to the button, because an action often removes its own button or row before its outcome has been read.

import { Link } from "@tanstack/react-router";
import { createContext, useContext, useState, type ReactNode } from "react";
import { Dialog } from "../../ui/dialog.tsx";

interface Action {
  readonly title: string;
  readonly form: ReactNode;
}

const ActionContext = createContext<(action: Action | undefined) => void>(() => {});

export function ActionProvider({ children }: { readonly children: ReactNode }) {
  const [action, show] = useState<Action>();
  return (
    <ActionContext.Provider value={show}>
      {children}
      <Dialog
        title={action?.title ?? ""}
        open={action !== undefined}
        onClose={() => show(undefined)}
      >
        {action?.form}
      </Dialog>
    </ActionContext.Provider>
  );
}

/** For a button that acts at once, and only sometimes has an outcome to show. */
export function useActionDialog(): (action: Action) => void {
  return useContext(ActionContext);
}

export function ActionButton(
  props: Action & {
    /** The accessible name. It begins with the visible text, and tells the buttons of a list apart. */
    readonly label?: string;
    readonly appearance?: "small" | "regular" | "primary" | undefined;
    readonly children: ReactNode;
  },
) {
  const { title, form, label, appearance = "small", children } = props;
  const show = useContext(ActionContext);
  return (
    <button
      type="button"
      className={`action ${appearance}`}
      aria-haspopup="dialog"
      aria-label={label}
      onClick={() => show({ title, form })}
    >
      {children}
    </button>
  );
}

export function CloseButton({ children }: { readonly children: ReactNode }) {
  const show = useContext(ActionContext);
  return (
    <button type="button" onClick={() => show(undefined)}>
      {children}
    </button>
  );
}

/** It also closes the dialog if the page behind it shows that job already. */
export function JobButton({
  job,
  children,
}: {
  readonly job: string;
  readonly children: ReactNode;
}) {
  const show = useContext(ActionContext);
  return (
    <Link className="button" to="/jobs/$job" params={{ job }} onClick={() => show(undefined)}>
      {children}
    </Link>
  );
}
