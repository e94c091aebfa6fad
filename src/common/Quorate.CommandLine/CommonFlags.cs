using Quorate.Protocol.GoSyntax;

namespace Quorate.CommandLine;

/// <summary>Flags that mean the same in all commands that have them.</summary>
internal static class CommonFlags
{
    public static readonly Flag<bool> Help = Flag.Boolean("help", "Print the help for the command", 'h');

    /// <summary>
    /// The output format of the commands that etcd has too. As in Go's tools, an unsupported format is refused only when the
    /// result is printed.
    /// </summary>
    public static readonly Flag<string> Format = AnyFormat("simple", "json", "fields", "table", "protobuf")
        .WithHelp("Output format: simple, json, fields, table or protobuf; not every command supports each");

    /// <summary>Replaces <see cref="Format"/> in a command, which then refuses other formats before it starts.</summary>
    public static readonly Flag<string> SimpleOrJson = OnlyFormats("simple", "json");

    /// <inheritdoc cref="SimpleOrJson"/>
    public static readonly Flag<string> SimpleTableOrJson = OnlyFormats("simple", "table", "json");

    /// <summary>The start of the period to show; null, for no limit, if --since is not given or is an age of 0.</summary>
    public static readonly Flag<PastTime?> Since = Past("since",
        "Show only what happened since this time: an age such as 10m or -10m, or a time such as 2026-12-23T10:00Z")
        .Select(since => since?.Age == TimeSpan.Zero ? null : since);

    /// <summary>The end of the period to show; null, for no limit, if --until is not given.</summary>
    public static readonly Flag<PastTime?> Until = Past("until", "Show only what happened up to this time, given as for --since");

    public static Flag<string> AnyFormat(params string[] formats) =>
        Flag.Text("write-out", "simple", $"Output format: {Flag.Enumerate(formats, "or")}", 'w').Suggest(formats);

    /// <summary>
    /// Declares --limit, the number of rows to show. The value 0 is read as the maximum, or as all rows if there is none.
    /// </summary>
    public static Flag<int> Limit(int initial, string help, int? max = null) =>
        Flag.Unsigned("limit", initial, $"{help}; 0 for {(max is null ? "all" : $"the maximum, {max}")}")
            .Where(limit => max is null || limit <= max, $"must be at most {max}")
            .Select(limit => limit == 0 ? max ?? int.MaxValue : int.CreateSaturating(limit));

    private static Flag<string> OnlyFormats(params string[] formats) => AnyFormat(formats).Select(format =>
        formats.Contains(format) ? format : throw new CommandException(ExitCodes.BadFeature,
            $"--write-out must be {Flag.Enumerate(formats, "or")} for this command, not {GoText.Quote(format)}"));

    private static Flag<PastTime?> Past(string name, string help) => Flag.Text(name, "", help).IfSet(text =>
    {
        DateTimeOffset now = TimeProvider.System.GetUtcNow();
        DateTimeOffset time = Durations.TryParse(text, out TimeSpan age) ? now - age.Duration()
            : TimeText.Parse(name, text, TimeProvider.System);
        return new PastTime(time, now - time);
    });

    /// <summary>A point in time, and how long ago it was.</summary>
    public readonly record struct PastTime(DateTimeOffset Time, TimeSpan Age);
}
