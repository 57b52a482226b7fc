// Wraps the native modal dialog, which traps the focus, closes on Escape, and restores the focus.

import { useRouterState } from "@tanstack/react-router";
import { useEffect, useRef, type ReactNode } from "react";
import { Icon } from "./icons.tsx";
import { Prose } from "./prose.tsx";

export function Dialog(props: {
  readonly title: string;
  readonly open: boolean;
  readonly onClose: () => void;
  readonly children: ReactNode;
}) {
  const { title, open, onClose, children } = props;
  const ref = useRef<HTMLDialogElement>(null);
  const address = useRouterState({ select: ({ location }) => location.href });
  // A dialog is about what the page showed when it was opened, and the browser's back button works behind it.
  useEffect(() => () => ref.current?.close(), [address]);
  useEffect(() => {
    const dialog = ref.current;
    if (open && !dialog?.open) {
      dialog?.showModal();
      // By default the browser would focus the Close button.
      dialog?.querySelector<HTMLElement>("input:not([type=checkbox]), textarea, select")?.focus();
    }
    if (!open && dialog?.open) dialog.close();
  }, [open]);
  return (
    <dialog
      ref={ref}
      aria-label={title}
      onClose={() => {
        // The event fires late, when the dialog may have been opened again.
        if (!ref.current?.open) onClose();
      }}
      onMouseDown={(event) => {
        // The second click of a double click on the opening button lands on the backdrop.
        if (event.target === ref.current && event.detail < 2) onClose();
      }}
    >
      {open ? (
        <div className="dialog">
          <header>
            <h2>{title}</h2>
            <button type="button" className="plain" aria-label="Close" onClick={onClose}>
              <Icon name="close" />
            </button>
          </header>
          {children}
        </div>
      ) : null}
    </dialog>
  );
}

/** Ends a dialog with the error of its last request, a button that closes it, and its actions. */
export function DialogFooter(props: {
  readonly failure?: string | undefined;
  /** Closing the dialog no longer prevents its action. */
  readonly hasBegun?: boolean;
  readonly onClose: () => void;
  readonly children: ReactNode;
}) {
  const { failure, hasBegun, onClose, children } = props;
  return (
    <>
      {failure === undefined ? null : (
        <p className="error-note" role="alert">
          <Prose text={failure} />
        </p>
      )}
      <footer>
        <button type="button" onClick={onClose}>
          {hasBegun ? "Close" : "Go back"}
        </button>
        {children}
      </footer>
    </>
  );
}
