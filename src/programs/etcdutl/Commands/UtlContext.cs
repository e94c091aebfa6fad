using Quorate.CommandLine;
using Quorate.Diagnostics.Logging;

namespace Quorate.Etcdutl.Commands;

/// <summary>The parsed flags and arguments of a command of etcdutl, and the methods that print its result.</summary>
internal sealed record UtlContext(FlagSet Flags, IReadOnlyList<string> Arguments)
{
    public static readonly Flag<TimeSpan> LockTimeout = Flag.Duration("timeout", "10s",
        "How long to wait for a database file that a running member has locked; 0 means no limit");

    /// <summary>The log, which writes readable lines to standard error. Results go to standard output.</summary>
    public static EtcdLog Log { get; } = new(LogLevel.Info, ["stderr"], isConsole: true, TimeProvider.System);

    /// <summary>Time limit for opening a database while a running member uses it; 0 for no limit.</summary>
    public TimeSpan Timeout => Flags.Get(LockTimeout);

    private string Format => Flags.Get(CommonFlags.Format);

    /// <summary>
    /// Rejects an unknown output format. Commands that use <c>Print</c> or <c>PrintAll</c> call it before they read anything, so
    /// that they fail early.
    /// </summary>
    public void CheckFormat()
    {
        if (Format is not ("simple" or "json" or "fields" or "table" or "protobuf"))
        {
            throw new CommandException(ExitCodes.BadFeature, "unsupported output format");
        }
    }

    /// <summary>Prints a row of values in the format that was asked for (spec 07 §12.1).</summary>
    public void Print(IReadOnlyList<(string Column, string Field, string Json, object Value, string Text)> values)
    {
        if (Format == "json")
        {
            Console.Out.WriteLine(ToJson(values));
        }
        else
        {
            PrintAll([values]);
        }
    }

    /// <summary>Prints any number of rows with the same columns; as JSON they are a list.</summary>
    public void PrintAll(
        IReadOnlyList<IReadOnlyList<(string Column, string Field, string Json, object Value, string Text)>> rows)
    {
        switch (Format)
        {
            case "simple":
                foreach (var values in rows)
                {
                    Console.Out.WriteLine(string.Join(", ", values.Select(value => value.Text)));
                }

                break;
            case "json":
                Console.Out.WriteLine($"[{string.Join(',', rows.Select(ToJson))}]");
                break;
            case "fields":
                foreach ((_, string field, _, object value, _) in rows.SelectMany(values => values))
                {
                    Console.Out.WriteLine($"\"{field}\" : {value}");
                }

                break;
            case "table" when rows.Count > 0:
                var table = new Table([.. rows[0].Select(value => value.Column)]);
                foreach (var values in rows)
                {
                    table.Add([.. values.Select(value => value.Text)]);
                }

                Console.Out.Write(table.ToString());
                break;
            case "table":
                break;
            default:
                throw new CommandException(ExitCodes.BadFeature, $"{Format} not supported as output format");
        }
    }

    private static string ToJson(IReadOnlyList<(string Column, string Field, string Json, object Value, string Text)> values) =>
        "{" + string.Join(',', values.Select(value =>
            $"\"{value.Json}\":{(value.Value is string text ? $"\"{text}\"" : value.Value)}")) + "}";
}
