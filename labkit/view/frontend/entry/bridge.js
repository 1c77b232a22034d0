/*
 * Runs in the notebook's page while a kernel can take over replays. It tells those replays to show
 * their button, puts the live view in a replay's place, and passes on the questions of a replay's
 * debugger. Its Python side is labkit/debugger/bridge.py, an anywidget that is never displayed.
 */
import { Connection } from "../widgets/connection.js";
import { forgetEarlierOutputs } from "../base/scrolling.js";
import { applyWorkarounds } from "../widgets/workarounds.js";

/** @import { Status } from "../widgets/connection.js" */
/** @import { BridgeModel, BridgeReply, HostModel, Values } from "../types.d.ts" */

/**
 * Send a message to the player in a replay's iframe (see offer.js and kernel.js).
 * @param {Element} replay
 * @param {Values} message
 */
function post(replay, message) {
  replay.querySelector("iframe")?.contentWindow?.postMessage(message, "*");
}

/**
 * @param {Element} replay
 * @param {{isAvailable: boolean, error?: string}} status
 */
function tell(replay, status) {
  post(replay, { labkit: "kernel", ...status });
}

class Bridge {
  /** @type {Map<string, (reply: BridgeReply) => void>} What to do with each request's reply. */
  _waiting = new Map();
  /** @type {string[]} The keys of the replays that the kernel has. */
  _keys = [];

  /** @param {HostModel} model */
  constructor(model) {
    this._connection = new Connection(model, (status) => this._onStatus(status));
    /** @type {BridgeModel} */
    this.model = this._connection;
    this.model.on("change:offered", () => this._offer(this.model.get("offered")));
    this.model.on("msg:custom", (reply) => {
      this._waiting.get(reply.request)?.(reply);
      this._waiting.delete(reply.request);
    });
    globalThis.addEventListener("message", this._receive);
  }

  /** Remove the buttons. */
  close() {
    globalThis.removeEventListener("message", this._receive);
    this._connection.close();
    this._offer([]);
  }

  /**
   * No button appears until the kernel has been heard.
   * @param {Status} status
   */
  _onStatus(status) {
    if (status === "lost") this.close();
    else if (status === "answered" && !this._keys.length) this._offer(this.model.get("offered"));
  }

  /** @param {string[]} keys */
  _offer(keys) {
    const previousReplays = this._replays();
    this._keys = keys;
    const replays = this._replays();
    for (const replay of new Set([...previousReplays, ...replays])) {
      tell(replay, { isAvailable: replays.includes(replay) });
    }
  }

  /** Return the replays on the page that this kernel has. Other notebooks have other bridges. */
  _replays() {
    /** @type {NodeListOf<HTMLElement>} */
    const replays = document.querySelectorAll(".labkit-replay[data-offer]");
    return [...replays].filter((replay) => this._keys.includes(replay.dataset.offer));
  }

  /** @type {(event: MessageEvent) => void} */
  _receive = (event) => {
    const { data, source } = event;
    if (!["replay", "take-over", "ask"].includes(data?.labkit)) return;
    const replay = this._replays().find((candidate) =>
      candidate.querySelector("iframe")?.contentWindow === source
    );
    if (!replay) return;
    if (data.labkit === "replay") {
      tell(replay, { isAvailable: true }); // It has just loaded.
      return;
    }

    event.stopImmediatePropagation(); // Two kernels may have the same replay.
    const { id, question, step, count, time } = data;
    if (data.labkit === "ask") {
      this._send(replay, { question }, ({ answer, error }) => {
        post(replay, { labkit: "answer", id, answer, error });
      });
    } else {
      const moment = step === undefined ? { count, time } : { step };
      this._send(replay, moment, (reply) => this._showLiveView(replay, reply));
    }
  };

  /**
   * @param {HTMLElement} replay
   * @param {Values} fields The fields of the request.
   * @param {(reply: BridgeReply) => void} onreply
   */
  _send(replay, fields, onreply) {
    const request = String(Math.random()); // Another page may be connected to this kernel too.
    this._waiting.set(request, onreply);
    this.model.send({ request, key: replay.dataset.offer, ...fields });
  }

  /**
   * @param {HTMLElement} replay
   * @param {BridgeReply} reply
   */
  async _showLiveView(replay, { model, error }) {
    try {
      if (error) throw new Error(error);
      const manager = this.model.widget_manager;
      const view = await manager.create_view(await manager.get_model(model));
      forgetEarlierOutputs();
      // The replay's style sheet hides the recording for as long as the live view is shown.
      replay.append(view.el);
      view.el.addEventListener("labkit-shown", () => {
        // The live view is laid out in the next frame.
        requestAnimationFrame(() => view.el.scrollIntoView({ block: "nearest" }));
        tell(replay, { isAvailable: true });
      });
    } catch (failure) {
      tell(replay, { isAvailable: true, error: /** @type {Error} */ (failure).message });
    }
  }
}

export default {
  /**
   * @param {{model: HostModel}} widget
   * @returns {() => void} A function that ends the bridge.
   */
  initialize({ model }) {
    applyWorkarounds(model);
    const bridge = new Bridge(model);
    return () => bridge.close();
  },
};
