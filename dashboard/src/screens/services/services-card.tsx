// The Overview's card of services. The unhealthy ones come first.

import { Link } from "@tanstack/react-router";
import { replicasText, worstFirst } from "../../../../src/display/service-text.ts";
import { count } from "../../../../src/text/format.ts";
import { useServices } from "../../api/services.ts";
import { rate } from "../../ui/format.ts";
import { Card } from "../../ui/parts.tsx";
import { ServiceState } from "../../ui/states.tsx";
import { ServiceLink } from "../../ui/service-link.tsx";

const shownMax = 12;

export function ServicesCard() {
  const items = useServices().data?.items ?? [];
  if (items.length === 0) return null;
  return (
    <Card title="Services" note={<Link to="/services">{count(items.length)} in all</Link>} wide>
      <ul className="service-tiles">
        {worstFirst(items)
          .slice(0, shownMax)
          .map((service) => (
            <li key={service.name}>
              <ServiceLink name={service.name} />
              <ServiceState state={service.state} />
              <span className="num dim">{replicasText(service)}</span>
              <span className="num dim">{service.calls && rate(service.calls.perSecond)}</span>
            </li>
          ))}
      </ul>
    </Card>
  );
}
