"""The replay below a revealed answer of the defence."""

import pytest
from playwright.sync_api import expect

from labkit import on
from labkit.course.defence.session import revealed
from tests.course.defence.test_defence import Ask, Oracle, Reply, asked, number_in


class Stateless(Oracle):
    @on(Ask)
    def ask(self, msg, sender):
        return Reply(lucky=msg.number % 2 == 0)


@pytest.mark.parametrize("node", [Stateless, Oracle])
def test_the_replay_opens_with_a_caption_of_the_step_in_question(page, tmp_path, node):
    for question in asked(node, 4, "effects"):
        file = tmp_path / "answer.html"
        file.write_text(revealed(question, question.answer).html, encoding="utf-8")
        page.goto(file.as_uri())
        page.get_by_text("Watch this step").click()
        caption = page.frame_locator("iframe").locator(".lk-caption")
        expect(caption).to_contain_text(f"n1 receives Ask(number={number_in(question)}) from c1")
        expect(caption).not_to_contain_text("Earlier")
