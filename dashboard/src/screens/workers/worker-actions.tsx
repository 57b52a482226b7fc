// The buttons of a worker. Each exists only in the states that allow it, so its dialog closes when that state ends.

import { useNavigate } from "@tanstack/react-router";
import type { AnyView } from "../../../../src/client/index.ts";
import { drainEffect, isOutage } from "../../../../src/display/worker-text.ts";
import { plural } from "../../../../src/text/format.ts";
import { client } from "../../api/client.ts";
import { useWorkers } from "../../api/queries.ts";
import { ChangeButton, Confirm, ConfirmButton } from "../actions/change-buttons.tsx";

interface Props {
  readonly worker: AnyView<"worker">;
}

export function WorkerActions({ worker }: Props) {
  const { id, state } = worker;
  const navigate = useNavigate();
  const forget = () => client.forgetWorker(id).then(() => navigate({ to: "/workers" }));
  const isOpen = state === "active" || state === "suspect";
  if (state === "lost" || state === "gone") {
    return (
      <span className="actions">
        <ConfirmButton key="remove" title={`Remove ${id}`} text="Remove">
          {(close) => (
            <Confirm verb="Remove" send={forget} onClose={close}>
              <p>
                It is {state}. It will be removed from all lists. If it reconnects, it joins as a
                new worker.
              </p>
            </Confirm>
          )}
        </ConfirmButton>
      </span>
    );
  }
  return (
    <span className="actions">
      <ChangeButton key={String(isOpen)} send={() => client.cordonWorker(id, { undo: !isOpen })}>
        {isOpen ? "Cordon" : "Uncordon"}
      </ChangeButton>
      {isOpen || state === "cordoned" ? (
        <ConfirmButton title={`Drain ${id}`} text="Drain">
          {(close) => <Drain worker={worker} onClose={close} />}
        </ConfirmButton>
      ) : null}
    </span>
  );
}

function Drain({ worker, onClose }: Props & { readonly onClose: () => void }) {
  const { id, app, places, services = [] } = worker;
  const tasks = worker.assigned - (worker.replicas ?? 0);
  const others = useWorkers().data?.items.filter((one) => one.id !== id && one.state === "active");
  const isLastOfApp = app && others?.every((one) => one.app?.name !== app.name);
  return (
    <Confirm
      verb="Drain"
      isFinal={services.some(isOutage)}
      send={() => client.drainWorker(id)}
      onClose={onClose}
    >
      {services.map((service) => (
        <p key={service.name} className={isOutage(service) ? "error-note" : undefined}>
          {drainEffect(service)}
        </p>
      ))}
      {others?.length === 0 || isLastOfApp ? (
        <p className="caution">
          {isLastOfApp
            ? `No other active worker has the app ${app.name}, so its jobs wait until one does.`
            : "No other worker is active, so new tasks wait until one is."}
        </p>
      ) : null}
      <p>
        The worker accepts no new tasks.{" "}
        {tasks === 0
          ? ""
          : `It has an hour to finish ${plural(tasks, "task")}, after which the rest are stopped and restart elsewhere. `}
        {places
          ? "It then stops inside its application, and returns only when that starts it again."
          : "It then exits, and must be started again on its machine."}
      </p>
    </Confirm>
  );
}
