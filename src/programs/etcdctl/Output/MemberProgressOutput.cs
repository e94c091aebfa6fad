using Quorate.Client.Members;
using Quorate.CommandLine;
using Quorate.Tools;

namespace Quorate.Etcdctl.Output;

/// <summary>
/// Prints the steps of adding or replacing a member. In every format except "simple" they go to standard error, so that standard
/// output has only the result.
/// </summary>
/// <param name="flags">The flags of the command, which show how a caller logs in to this cluster.</param>
internal sealed class MemberProgressOutput(Printer printer, FlagSet flags) : IProgress<MemberChangeProgress>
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

    private string Instructions(MemberChangeProgress report)
    {
        string name = report.Name ?? "NAME";
        string peers = string.Join(',', report.Addition?.Member.PeerUrls ?? []);
        var newcomer = new MemberStartCommand(name, peers) { MaxLearners = report.MaxLearners };
        string limit = report.MaxLearners > 1 ? $"ETCD_MAX_LEARNERS=\"{report.MaxLearners}\"\n" : "";
        string[] security = [.. SecurityFlags(report.Security)];
        string join = "\nStart the new member with an empty data directory. "
            + (security.Length == 0 ? "Add the flags of the others, such as TLS and compaction"
                : "Fill in its files, and add the remaining flags of the others, such as compaction")
            + $":\n\n{ShellCommandText.Format([.. newcomer.JoinCommand(report.JoinUrls), .. security])}\n";
        return report.Addition is null ? join
            : $"{join}\nOr with these variables, which Go etcd also has:\n\n"
                + $"{MemberOutput.Settings(report.Addition, name, peers, Quote)}\n{limit}";
    }

    /// <summary>
    /// Returns the flags without which the new member could not join. Its files have placeholders, because only the operator
    /// knows their paths on the new host.
    /// </summary>
    private List<string> SecurityFlags(ClusterSecurity cluster)
    {
        if (cluster.HasSecret)
        {
            return ["--cluster-secret", "SECRET_FILE"];
        }

        List<string> words = cluster.ClientsUseTls ? ["--cert-file", "CERT_FILE", "--key-file", "KEY_FILE"] : [];
        if (flags.Get(ConnectionFlags.CaCert).Length > 0)
        {
            // With --trusted-ca-file, the new member would refuse a caller that has no certificate.
            bool needsCertificate = cluster.ClientsUseTls && flags.Get(ConnectionFlags.Cert).Length > 0;
            words.AddRange(needsCertificate ? "--trusted-ca-file" : "--join-cacert", "CA_FILE");
        }

        if (cluster.PeersUseTls)
        {
            words.AddRange("--peer-cert-file", "PEER_CERT_FILE", "--peer-key-file", "PEER_KEY_FILE",
                "--peer-trusted-ca-file", "PEER_CA_FILE");
        }

        if (flags.Get(ConnectionFlags.User) is { Length: > 0 } user)
        {
            words.AddRange("--join-user", user.Split(':')[0], "--join-password-file", "PASSWORD_FILE");
        }

        return words;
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
