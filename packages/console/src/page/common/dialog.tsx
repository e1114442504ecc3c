import type { ComponentChildren } from "preact";
import { useId, useLayoutEffect, useRef, useState } from "preact/hooks";
import { Failure } from "./parts.tsx";

export interface DialogProps {
  readonly title: string;
  /** The label of the button that confirms. Without it the dialog only shows something. */
  readonly action?: string;
  readonly isDangerous?: boolean;
  /** Undefined while the action is not possible. If it rejects, the dialog stays open and shows the error. */
  readonly onConfirm?: (() => Promise<void>) | undefined;
  onClose(): void;
  readonly children: ComponentChildren;
}

/**
 * A modal dialog that asks before it acts. The browser keeps the focus inside, and closes it on Escape. An action that
 * was sent cannot be cancelled, so the dialog then stays open until it can show the result.
 */
export function Dialog({ title, action, isDangerous = false, onConfirm, onClose, children }: DialogProps) {
  const dialog = useRef<HTMLDialogElement>(null);
  const titleId = useId();
  const [isBusy, setBusy] = useState(false);
  const isSent = useRef(false);
  const [error, setError] = useState<Error>();
  useLayoutEffect(() => dialog.current?.showModal(), []);
  const close = (): void => dialog.current?.close();
  const submit = (event: Event): void => {
    event.preventDefault();
    if (onConfirm === undefined || isBusy) return;
    setBusy(true);
    setError(undefined);
    isSent.current = true;
    const showResult = (failure?: Error): void => {
      isSent.current = false;
      setError(failure);
      if (failure === undefined) close();
      else setBusy(false);
    };
    onConfirm().then(() => showResult(), showResult);
  };
  return (
    <dialog
      ref={dialog}
      aria-labelledby={titleId}
      onClose={() => (isSent.current ? dialog.current?.showModal() : onClose())}
    >
      <form onSubmit={submit}>
        <h2 id={titleId}>{title}</h2>
        {children}
        <Failure error={error} />
        <footer>
          <button type="button" aria-disabled={isBusy} onClick={isBusy ? undefined : close}>
            {action === undefined ? "Close" : "Cancel"}
          </button>
          {action !== undefined && (
            <button type="submit" class={isDangerous ? "danger" : "primary"} aria-disabled={!onConfirm || isBusy}>
              {action}
            </button>
          )}
        </footer>
      </form>
    </dialog>
  );
}
