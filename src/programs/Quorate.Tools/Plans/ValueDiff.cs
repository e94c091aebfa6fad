using System.Text.Unicode;
using DiffPlex;
using DiffPlex.Chunkers;
using DiffPlex.Model;
using Google.Protobuf;
using Quorate.CommandLine;

namespace Quorate.Tools.Plans;

/// <summary>Shows the changed lines of a text, with the unchanged ones next to them, and folds the others.</summary>
internal static class ValueDiff
{
    /// <summary>
    /// Nobody reviews more changed lines of one value. Ending there also bounds the work, because only windows with many changes
    /// are slow to compare.
    /// </summary>
    private const int MaxChangedLines = 1000;

    private const int MaxLineBytes = 100;
    private const int ContextLines = 1;

    /// <summary>
    /// Comparing takes time in proportion to the square of the number of changed lines, so at most this many are compared at a
    /// time. A larger insertion makes unchanged lines appear as changed, but no change is ever hidden.
    /// </summary>
    private const int WindowLines = 2000;

    public static bool CanCompare(ByteString before, ByteString after) => Utf8.IsValid(before.Span) && Utf8.IsValid(after.Span);

    /// <summary>
    /// Returns lines that begin with - or + if they are removed or added, and otherwise with a space. If there are too many
    /// changes, the last line says so.
    /// </summary>
    public static (List<string> Lines, bool IsCut) Of(ByteString before, ByteString after, int maxChanged = MaxChangedLines)
    {
        string[] old = [.. LinesOf(before)], fresh = [.. LinesOf(after)];
        List<string> lines = [];
        int shown = 0, room = maxChanged;
        foreach (DiffBlock block in Compare(old, fresh))
        {
            // If the block does not fit, both of its sides get a share of the room.
            int removed = Math.Min(block.DeleteCountA, Math.Max(room / 2, room - block.InsertCountB));
            int added = Math.Min(block.InsertCountB, room - removed);
            lines.AddRange(Fold(old, shown, block.DeleteStartA));
            lines.AddRange(old.Skip(block.DeleteStartA).Take(removed).Select(line => $"- {line}"));
            lines.AddRange(fresh.Skip(block.InsertStartB).Take(added).Select(line => $"+ {line}"));
            if (removed < block.DeleteCountA || added < block.InsertCountB)
            {
                lines.Add($"... the comparison is cut after {maxChanged} changed lines, and more follow");
                return (lines, true);
            }

            room -= removed + added;
            shown = block.DeleteStartA + block.DeleteCountA;
        }

        lines.AddRange(Fold(old, shown, old.Length));
        return (lines, false);
    }

    private static IEnumerable<string> Fold(string[] lines, int start, int end)
    {
        int hidden = end - start - (2 * ContextLines);
        IEnumerable<string> same = lines.Take(start..end).Select(line => $"  {line}");
        return hidden < 2 ? same
            : same.Take(ContextLines).Append($"... {hidden} unchanged lines").Concat(same.TakeLast(ContextLines));
    }

    private static IEnumerable<DiffBlock> Compare(string[] old, string[] fresh)
    {
        for (int left = 0, right = 0; left < old.Length || right < fresh.Length;)
        {
            DiffResult window = Differ.Instance.CreateDiffs(string.Join('\n', old.Skip(left).Take(WindowLines)),
                string.Join('\n', fresh.Skip(right).Take(WindowLines)), false, false, LineChunker.Instance);
            (int oldCount, int freshCount) = (window.PiecesOld.Count, window.PiecesNew.Count);
            List<DiffBlock> blocks = [.. window.DiffBlocks];

            // A change at the end of a window may only be due to that end, so the next window begins with it. The first half
            // of a window is always settled, which bounds the work.
            if (blocks is [.., var last] && last.DeleteStartA + last.DeleteCountA == oldCount
                && last.DeleteStartA + last.InsertStartB >= WindowLines / 2)
            {
                (oldCount, freshCount) = (last.DeleteStartA, last.InsertStartB);
                blocks.RemoveAt(blocks.Count - 1);
            }

            foreach (DiffBlock each in blocks)
            {
                yield return new(left + each.DeleteStartA, each.DeleteCountA, right + each.InsertStartB, each.InsertCountB);
            }

            (left, right) = (left + oldCount, right + freshCount);
        }
    }

    /// <summary>
    /// Splits a text into escaped lines that keep their \n, so that two texts have the same lines only if they are the same. A
    /// long line, as compact JSON has, is also split after each comma, where an edit moves no later split.
    /// </summary>
    private static IEnumerable<string> LinesOf(ByteString text)
    {
        for (int start = 0, lineEnd = 0, lineStart = 0; start < text.Length;)
        {
            if (start == lineEnd)
            {
                int feed = text.Span[start..].IndexOf((byte)'\n');
                (lineStart, lineEnd) = (start, feed < 0 ? text.Length : start + feed + 1);
            }

            int end = Math.Min(lineEnd, start + MaxLineBytes);
            while (end < lineEnd && (text[end] & 0xc0) == 0x80)
            {
                // In UTF-8, all bytes of a character but the first begin with the bits 10.
                end++;
            }

            int comma = lineEnd - lineStart > MaxLineBytes ? text.Span[start..end].IndexOf((byte)',') : -1;
            end = comma < 0 ? end : start + comma + 1;
            string line = GoText.Quote(text.Span[start..end])[1..^1].Replace("\\\"", "\"", StringComparison.Ordinal);
            yield return end == text.Length && line.EndsWith(' ') ? $"{line[..^1]}\\x20" : line;
            start = end;
        }
    }
}
