using Google.Protobuf;
using Quorate.Tools.Plans;

namespace Quorate.Tools.Tests;

public sealed class ValueDiffTests
{
    [Theory]
    [InlineData("a\n", "a", @"- a\n|+ a")]
    [InlineData("a\r\n", "a\n", @"- a\r\n|+ a\n")]
    [InlineData("a", "a ", @"- a|+ a\x20")]
    [InlineData("", "\u001b\\\"", "+ \\x1b\\\\\"")]
    public void Differences_that_are_hard_to_see_are_spelt_out(string before, string after, string lines) =>
        Assert.Equal(lines, string.Join('|', Diff(before, after)));

    [Fact]
    public void Compact_JSON_shows_only_the_fields_that_differ()
    {
        string fields = string.Join(',', Enumerable.Range(0, 50_000).Select(number => $"\"ü{number}\":1"));
        Assert.Equal(["- {\"a\":1,", "+ {\"a\":22,", "  \"ü0\":1,", "... 49998 unchanged lines",
            "  \"ü49999\":1,", "- \"z\":1}", "+ \"z\":2}"],
            Diff($"{{\"a\":1,{fields},\"z\":1}}", $"{{\"a\":22,{fields},\"z\":2}}"));
    }

    /// <summary>The texts are longer than what is compared at a time, and some edits are too.</summary>
    [Fact]
    public void Applying_the_shown_changes_to_the_old_text_gives_the_new_one()
    {
        var random = new Random(1);
        for (int round = 0; round < 30; round++)
        {
            string[] old = Lines(random.Next(7000));
            List<string> fresh = [.. old];
            for (int edits = 0; edits < 6; edits++)
            {
                int at = random.Next(fresh.Count + 1), size = round % 5 == 0 ? 2500 : 4;
                fresh.RemoveRange(at, random.Next(Math.Min(size, fresh.Count - at) + 1));
                fresh.InsertRange(at, Lines(random.Next(size)));
            }

            var rest = new Queue<string>(old);
            List<string> result = [];
            foreach (string line in Diff(string.Concat(old), string.Concat(fresh)))
            {
                string text = line[2..].Replace("\\n", "\n", StringComparison.Ordinal);
                int count = line[0] switch { '.' => int.Parse(line.Split(' ')[1]), '+' => 0, _ => 1 };
                string[] consumed = [.. Enumerable.Range(0, count).Select(_ => rest.Dequeue())];
                Assert.True(line[0] is '.' or '+' || consumed[0] == text, line);
                result.AddRange(line[0] switch { '+' => [text], '-' => [], _ => consumed });
            }

            Assert.Empty(rest);
            Assert.Equal(fresh, result);
        }

        string[] Lines(int count) => [.. Enumerable.Range(0, count).Select(_ => $"{random.Next(50)}\n")];
    }

    [Theory]
    [InlineData(500, false)]
    [InlineData(501, true)]
    [InlineData(500_000, true)]
    public void A_comparison_ends_after_a_thousand_changed_lines_of_both_texts_and_says_so(int count, bool isCut)
    {
        (List<string> Lines, bool IsCut) diff = ValueDiff.Of(Repeat("a\n"), Repeat("b\n"));
        Assert.Equal((500, 500), (diff.Lines.Count(line => line[0] == '-'), diff.Lines.Count(line => line[0] == '+')));
        Assert.Equal((isCut, isCut), (diff.IsCut, diff.Lines[^1].Contains("is cut", StringComparison.Ordinal)));

        ByteString Repeat(string line) => ByteString.CopyFromUtf8(string.Concat(Enumerable.Repeat(line, count)));
    }

    private static List<string> Diff(string before, string after) =>
        ValueDiff.Of(ByteString.CopyFromUtf8(before), ByteString.CopyFromUtf8(after), maxChanged: int.MaxValue).Lines;
}
