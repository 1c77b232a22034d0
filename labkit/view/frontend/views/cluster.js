/* The picture of the cluster: nodes, links, messages in flight, and what can be done to them. */
import { Picture } from "../cluster.js";
import { Crowd } from "../crowd.js";
import { html } from "../dom.js";
import { plural } from "../words.js";

/** @import { View } from "../types.d.ts" */

const DRAWN_ONE_BY_ONE = 120; /* nodes; more are a crowd of dots */

/** The picture of very many nodes. @param {import("../trace.js").Trace} trace @param {import("../types.d.ts").Handlers}
 * handlers @returns {import("../types.d.ts").Panel} */
function crowd(trace, { clickNode, select, palette, refresh }) {
  const dots = new Crowd(trace, {
    onnode: clickNode,
    onclear: () => select(null),
    palette,
    refresh,
  });
  const holder = html("div", { class: "lk-canvas" }, dots.element);
  return {
    element: html("div", { class: "lk-stage" }, holder),
    resize: () => dots.resize(Math.round(holder.clientWidth), Math.round(holder.clientHeight)),
    draw: (scene, emphasis) => dots.draw(scene, emphasis),
    text: ({ counts }) =>
      `${plural(counts.nodes, "node")}, ${counts.crashed} crashed, ${
        plural(counts.flying, "message")
      } in flight`,
    focus: () => {
      dots.finder.focus({ preventScroll: true });
      return true;
    },
  };
}

/** @type {View} */
export const clusterView = {
  name: "cluster",
  title: "Cluster",
  isStage: true,
  bare: true,
  everyFrame: true,
  whyEmpty: () => null,
  create(trace, handlers) {
    if (trace.nodes.length > DRAWN_ONE_BY_ONE) return crowd(trace, handlers);
    const { clickNode, select, fault, whyNoFaults, palette } = handlers;
    const picture = new Picture(trace, {
      onnode: clickNode,
      onmessage: (seq) => select({ type: "message", id: seq }),
      onclear: () => select(null),
      onlink: (link) => select({ type: "link", id: link }),
      onsplit: (groups) => fault("partition", groups),
      maySplit: () => !whyNoFaults(),
      palette,
    });
    const canvas = html("div", { class: "lk-canvas" }, picture.parts);
    return {
      element: html("div", { class: "lk-stage" }, canvas),
      resize: () => picture.resize(Math.round(canvas.clientWidth), Math.round(canvas.clientHeight)),
      draw: (scene, emphasis) => picture.draw(scene, emphasis),
      text: ({ counts }) =>
        `${plural(counts.nodes, "node")}, ${counts.crashed} crashed, ${
          plural(counts.flying, "message")
        } in flight`,
      focus: (id) => {
        const shape = picture.shapes.get(id);
        shape?.body.focus({ preventScroll: true });
        return Boolean(shape);
      },
    };
  },
};
