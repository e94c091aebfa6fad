using System.Text;
using System.Text.RegularExpressions;

namespace Quorate.EndToEnd.Tests.CommandLines;

/// <summary>
/// An etcdctl command line from a test file in the folder "Typed". If Quorate's output should differ from that of etcdctl 3.5,
/// the record also holds the expected output.
/// </summary>
/// <param name="Place">The file name and line number.</param>
/// <param name="Capture">A name for the ID that the command prints. Later lines refer to it as $NAME.</param>
public sealed partial record TypedLine(string Place, IReadOnlyDictionary<string, string> Variables, string[] Words, string Input,
    string? Capture, Printed? Own)
{
    private static readonly string[][] s_formats =
    [
        ["-w", "simple"], ["-w", "json"], ["-w", "fields"], ["-w", "protobuf"], ["-w", "table"], ["--hex"], ["--hex", "-w",
            "json"],
        ["--hex", "-w", "fields"],
    ];

    public static IEnumerable<TypedLine> ReadAll(string path)
    {
        string[] lines = File.ReadAllLines(path);
        for (int index = 0; index < lines.Length; index++)
        {
            if (!lines[index].StartsWith('$'))
            {
                continue;
            }

            string[] own = [.. lines.Skip(index + 1).TakeWhile(line => line.Length > 0 && line[0] is '|' or '!' or '=')];
            bool isEvery = lines[index].StartsWith("$*", StringComparison.Ordinal);
            foreach (string[] format in isEvery ? s_formats : [[]])
            {
                yield return Parse($"{Path.GetFileName(path)}:{index + 1}", lines[index][(isEvery ? 2 : 1)..], format, own);
            }
        }
    }

    private static TypedLine Parse(string place, string text, string[] format, string[] own)
    {
        string[] halves = text.Split(" << ", 2);
        List<string> words = Split(halves[0]);
        var variables = new Dictionary<string, string>();
        while (words.Count > 0 && Assignment().IsMatch(words[0]))
        {
            string[] parts = words[0].Split('=', 2);
            variables[parts[0]] = parts[1];
            words.RemoveAt(0);
        }

        string? capture = null;
        if (words.Count > 2 && words[^2] == "->")
        {
            capture = words[^1];
            words.RemoveRange(words.Count - 2, 2);
        }

        Printed? printed = own.Length == 0 ? null : new Printed(Joined(own, '|'), Joined(own, '!'),
            int.Parse(own.FirstOrDefault(line => line[0] == '=', "= 0")[2..], System.Globalization.CultureInfo.InvariantCulture));
        return new TypedLine(place, variables, [.. words, .. format], halves.Length > 1 ? Split(halves[1])[0] : "", capture,
            printed);
    }

    private static string Joined(string[] lines, char mark) =>
        string.Concat(lines.Where(line => line[0] == mark).Select(line => line[Math.Min(2, line.Length)..] + "\n"));

    /// <summary>
    /// Splits a command line into arguments at spaces. Text in single quotes is taken literally. Text in double quotes may
    /// contain the escapes \n, \t, \r, \\ and \".
    /// </summary>
    private static List<string> Split(string text)
    {
        var words = new List<string>();
        foreach (Match match in Word().Matches(text))
        {
            var word = new StringBuilder();
            foreach (Capture part in match.Groups[1].Captures)
            {
                word.Append(part.Value[0] switch
                {
                    '\'' => part.Value[1..^1],
                    '"' => Escape().Replace(part.Value[1..^1], escape => escape.Value[1] switch
                    {
                        'n' => "\n",
                        't' => "\t",
                        'r' => "\r",
                        var other => other.ToString(),
                    }),
                    _ => part.Value,
                });
            }

            words.Add(word.ToString());
        }

        return words;
    }

    [GeneratedRegex("^[A-Z_]+=")]
    private static partial Regex Assignment();

    [GeneratedRegex("""('[^']*'|"(?:[^"\\]|\\.)*"|[^ '"]+)+""")]
    private static partial Regex Word();

    [GeneratedRegex(@"\\.")]
    private static partial Regex Escape();
}
