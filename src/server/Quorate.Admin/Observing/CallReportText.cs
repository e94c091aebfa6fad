using System.Globalization;
using Quorate.CommandLine;
using Quorate.Protocol;

namespace Quorate.Admin.Observing;

/// <summary>Formats the callers, keys, numbers and notes that appear in the reports of both "top" and "calls".</summary>
internal static class CallReportText
{
    public const string None = "-";

    public const string NotRecorded = "members of Go etcd and of Quorate before 0.4 do not record calls";

    public const string OwnOnlyNote =
        "Only your own calls are shown. Those of other users need the role root or quorate-observer.";

    public static string Name(string name) => name.Length == 0 ? None : GoText.Plain(GoText.ToBytes(name));

    /// <summary>Names a caller within a sentence.</summary>
    public static string Who(string user, string host) => (user, host) switch
    {
        ("", "") => "a local client",
        ("", _) or (_, "") => Name(user + host),
        _ => $"{Name(user)} at {Name(host)}",
    };

    public static string NameOf(Member member) => member.Name.Length > 0 ? member.Name : member.ID.ToString("x");

    /// <summary>Escapes what is not printable in a text of several words.</summary>
    public static string Text(string text) => GoText.Quote(text)[1..^1];

    public static string Key(ReadOnlySpan<byte> key, bool isHex) =>
        isHex ? string.Concat(key.ToArray().Select(each => $"\\x{each:x2}")) : GoText.Plain(key);

    public static string Number(double number) => number.ToString(number < 10 ? "0.##" : "0", CultureInfo.InvariantCulture);

    public static string Duration(double microseconds) =>
        microseconds < 1e6 ? $"{Number(microseconds / 1e3)}ms" : $"{Number(microseconds / 1e6)}s";

    public static IEnumerable<string> NotesOnMissing<T>(IEnumerable<(Member Member, T? Response, string Error)> members) =>
        members.Where(each => each.Response is null)
            .Select(each => $"Calls served by {Name(NameOf(each.Member))} are missing: {Text(each.Error)}.");
}
