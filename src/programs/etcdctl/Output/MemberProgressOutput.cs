using Quorate.Client.Members;
using Quorate.CommandLine;

namespace Quorate.Etcdctl.Output;

/// <summary>
/// Prints the steps of adding or replacing a member. In every format except "simple" they go to standard error, so that standard
/// output has only the result.
/// </summary>
internal sealed class MemberProgressOutput(Printer printer) : IProgress<MemberChangeProgress>
{
    private string? _instructions;

    public bool HasReported { get; private set; }

    public void Report(MemberChangeProgress value)
    {
        HasReported = true;
        if (value.Step == MemberChangeStep.WaitingForStart && Instructions(value) is var text && text != _instructions)
        {
            Line(_instructions = text);
        }

        Line(value.Text);
    }

    private static string Instructions(MemberChangeProgress report)
    {
        string name = report.Name ?? "NAME";
        string peers = string.Join(',', report.Addition?.Member.PeerUrls ?? []);
        var newcomer = new MemberStartCommand(name, peers) { MaxLearners = report.MaxLearners };
        string limit = report.MaxLearners > 1 ? $"ETCD_MAX_LEARNERS=\"{report.MaxLearners}\"\n" : "";
        string join =
            "\nStart the new member with an empty data directory. Add the flags of the others, such as TLS and compaction:\n\n"
            + $"{ShellCommandText.Format(newcomer.JoinCommand(report.JoinUrls))}\n";
        return report.Addition is null ? join
            : $"{join}\nOr with these variables, which Go etcd also has:\n\n"
                + $"{MemberOutput.Settings(report.Addition, name, peers, Quote)}\n{limit}";
    }

    /// <summary>
    /// Puts a value in double quotes, as "member add" does. If it has a character that a shell would expand there, it gets the
    /// shell's own quoting instead.
    /// </summary>
    private static string Quote(string text) => text.Any("$`!".Contains) ? ShellCommandText.Quote(text) : GoText.Quote(text);

    private void Line(string text)
    {
        if (printer.IsSimple)
        {
            printer.Line(text);
        }
        else
        {
            Console.Error.WriteLine(text);
        }
    }
}
