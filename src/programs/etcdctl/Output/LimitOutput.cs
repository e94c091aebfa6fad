using System.Globalization;
using System.Text.Json;
using Quorate.CommandLine;
using Quorate.Protocol.Tenants;
using Kind = Quorate.Protocol.Tenants.Limit.Types.Kind;

namespace Quorate.Etcdctl.Output;

/// <summary>
/// Prints the resource limits of users and prefixes. The formats "simple" and "table" round sizes in bytes, and the others have
/// exact numbers.
/// </summary>
internal static class LimitOutput
{
    /// <summary>Returns the name of a kind, which is also that of its flag.</summary>
    public static string NameOf(Kind kind) => JsonNamingPolicy.KebabCaseLower.ConvertName(kind.ToString());

    /// <summary>Whether a kind counts bytes, so that its amounts may have a unit.</summary>
    public static bool IsSize(Kind kind) => kind is Kind.Bytes or Kind.ReadBytesPerSecond;

    public static void Print(Printer printer, LimitResponse response) =>
        Print(printer, response, limit => $"{Amount(limit, limit.Used)} of {Amount(limit, limit.Max)}");

    public static void PrintDeleted(Printer printer, LimitResponse response) => Print(printer, response, _ => "deleted");

    private static void Print(Printer printer, LimitResponse response, Func<Limit, string> state) => printer.Print(response,
        () =>
        {
            foreach (Limit limit in response.Limits)
            {
                printer.Line($"{SubjectOf(printer, limit)} {NameOf(limit.Kind)}: {state(limit)}");
            }
        },
        json => json.Object(() =>
        {
            json.Header("header", response.Header, printer.IsHex);
            json.Name("limits").Array(response.Limits, limit => json.Object(() =>
            {
                json.Name("kind").Text(NameOf(limit.Kind));
                json.Bytes("subject", limit.Subject);
                json.Name("max").Raw(Number(limit.Max));
                json.Name("used").Raw(Number(limit.Used));
                json.Name("refusals").Raw(Number(limit.Refusals));
            }));
        }),
        () =>
        {
            printer.HeaderFields(response.Header);
            foreach (Limit limit in response.Limits)
            {
                printer.QuotedField("Kind", NameOf(limit.Kind));
                printer.QuotedField("Subject", limit.Subject.Span);
                printer.Field("Max", limit.Max);
                printer.Field("Used", limit.Used);
                printer.Field("Refusals", limit.Refusals);
            }
        },
        () =>
        {
            var table = new Table("SUBJECT", "LIMIT", "USED", "MAX", "REFUSALS");
            foreach (Limit limit in response.Limits)
            {
                table.Add(SubjectOf(printer, limit), NameOf(limit.Kind), Amount(limit, limit.Used), Amount(limit, limit.Max),
                    Number(limit.Refusals));
            }

            return table;
        });

    private static string SubjectOf(Printer printer, Limit limit) => (limit.Kind is Kind.Bytes or Kind.Keys ? "prefix " : "user ")
        + (printer.IsHex ? string.Concat(limit.Subject.Select(each => $"\\x{each:x2}")) : GoText.Quote(limit.Subject.Span));

    private static string Amount(Limit limit, long amount) => IsSize(limit.Kind) ? GoText.Size(amount) : Number(amount);

    private static string Number(long number) => number.ToString(CultureInfo.InvariantCulture);
}
