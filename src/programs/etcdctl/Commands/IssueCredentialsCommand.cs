using System.Text;
using Quorate.CommandLine;
using Quorate.Etcdctl.Output;
using Quorate.Protocol.Transport;
using Quorate.Protocol.Transport.Issuing;
using Quorate.Protocol.Transport.Tls;
using Quorate.Tools;

namespace Quorate.Etcdctl.Commands;

/// <summary>The command "cluster issue", which signs credentials with the cluster secret. It needs no member.</summary>
internal sealed class IssueCredentialsCommand(CtlContext context, ClusterSecret secret, string name)
{
    private static readonly Flag<string> s_for = Flag.Choice("for", "user", ["user", "json", "proxy", "member"],
        "Who gets the credentials. user: the certificate authenticates the user "
        + "<name>. json: it names no user, for a client with a password, as Go etcd's JSON gateway demands. "
        + "proxy: a gRPC proxy. member: Go etcd");
    private static readonly Flag<bool> s_pem = Flag.Boolean("pem",
        "Write PEM files into a directory instead of a profile. Only --for=user can have a profile");
    private static readonly Flag<IReadOnlyList<string>> s_hosts = Flag.List("hosts", "",
        "For a proxy or a member, its comma-separated host names and IP addresses");
    private static readonly Flag<string> s_out = Flag.Text("out", "",
        "Where to write; by default <name>.profile, or the directory <name>. A profile can go to standard output with -");
    private static readonly Flag<bool> s_force = Flag.Boolean("force", "Replace existing credentials");

    public static readonly TimeSpan DefaultLifetime = TimeSpan.FromDays(365);
    private static readonly Flag<TimeSpan> s_lifetime =
        ClusterSecretCommands.Lifetime.WithDefault($"{DefaultLifetime.TotalHours}h").WithHelp(
            "Lifetime of the certificates, which ends no later than that of their CA");

    public static readonly CtlCommand Command = new("cluster issue", "<name> [options]",
        "Issues a profile or PEM files from --cluster-secret, for a user, a JSON client, a gRPC proxy or a Go member",
        "etcdctl --cluster-secret=cluster.secret --endpoints=10.0.0.1,10.0.0.2,10.0.0.3 cluster issue alice", flags => flags
            .Add(s_for, s_pem, s_hosts, s_out, s_force, s_lifetime, CommonFlags.SimpleOrJson), RunAsync);

    private readonly FlagSet _flags = context.Flags;
    private readonly DateTimeOffset _now = DateTimeOffset.UtcNow;
    private readonly List<CertificateWithKey> _issued = [];

    private string Kind => _flags.Get(s_for);

    /// <summary>Issues a certificate that does not outlive its CA.</summary>
    public static CertificateWithKey Issue(CertificateAuthority issuer, Identity identity, DateTimeOffset now, TimeSpan lifetime)
    {
        TimeSpan left = CertificateExpiry.Of(issuer.Certificate).End - now;
        return left > TimeSpan.Zero ? issuer.Issue(identity, now, TimeSpan.FromTicks(Math.Min(lifetime.Ticks, left.Ticks)))
            : throw new CommandException(ExitCodes.Error, "the CA has expired: run `etcdctl cluster secret rotate` first");
    }

    private static async Task<int> RunAsync(CtlContext context)
    {
        if (context.Arguments is not [{ Length: > 0 } name] || name.Any(char.IsControl)
            || (name.Length > Identity.MaxCommonNameLength && !IsUri(name)))
        {
            throw CommandException.BadArguments(
                $"cluster issue takes one name of at most {Identity.MaxCommonNameLength} characters, or a URI");
        }

        await new IssueCredentialsCommand(context, context.Secret ?? throw CommandException.BadArguments(
            "cluster issue needs --cluster-secret, whose CA signs the certificate"), name).IssueAsync().ConfigureAwait(false);
        return ExitCodes.Success;
    }

    /// <summary>Whether a text is a URI that a certificate would contain unchanged.</summary>
    private static bool IsUri(string text) =>
        Ascii.IsValid(text) && Uri.TryCreate(text, UriKind.Absolute, out Uri? uri) && uri.AbsoluteUri == text;

    private async Task IssueAsync()
    {
        if ((Kind is "member" or "proxy") != (_flags.Get(s_hosts).Count > 0))
        {
            throw CommandException.BadArguments("--for=member and --for=proxy need --hosts, and the others take none");
        }

        if (Kind != "user" || _flags.Get(s_pem))
        {
            string directory = _flags.Get(s_out) != "-" ? ChoosePath("")
                : throw CommandException.BadArguments("PEM files need a directory in --out");
            Write([.. CreatePemFiles().Select(file => (Path.Combine(directory, file.Name), file.Text))], directory);
            return;
        }

        if (!_flags.IsSet(ConnectionFlags.EndpointUrls) && !_flags.IsSet(ConnectionFlags.ProfileFile)
            && !_flags.IsSet(ConnectionFlags.DiscoverySrv))
        {
            throw CommandException.BadArguments("a profile contains endpoints: give --endpoints, or a --profile that has them");
        }

        IReadOnlyList<string> endpoints = await context.TargetsAsync().ConfigureAwait(false);
        if (endpoints.Count == 0 || endpoints.Any(each => !ClientEndpoint.Parse(each).UsesTls(hasTlsOptions: true)))
        {
            throw CommandException.BadArguments("the endpoints of a profile must be hosts or https URLs");
        }

        string profile = ClientProfile.Export(endpoints, secret.Clients, Issue(secret.Clients, new Identity(name, name)));
        if (_flags.Get(s_out) == "-")
        {
            context.Printer.Line(profile.TrimEnd());
        }
        else
        {
            Write([(ChoosePath(".profile"), profile)], directory: null);
        }

        if (!_flags.IsSet(ConnectionFlags.EndpointUrls) && !_flags.IsSet(ConnectionFlags.DiscoverySrv))
        {
            await WarnOfSilentAsync(endpoints).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Checks endpoints that were copied from a profile, whose members may have been replaced since. They are not left out,
    /// because a member may only be down, and the secret may be kept on a computer that reaches none.
    /// </summary>
    private async Task WarnOfSilentAsync(IReadOnlyList<string> endpoints)
    {
        TimeSpan limit = _flags.IsSet(ConnectionFlags.CommandTimeout) ? context.CommandTimeout : TimeSpan.FromSeconds(1);
        bool[] answers = await Task.WhenAll(endpoints.Select(each => context.AnswersAsync(each, limit))).ConfigureAwait(false);
        if (endpoints.Where((_, index) => !answers[index]).ToArray() is [_, ..] silent)
        {
            await Console.Error.WriteLineAsync($"Warning: no member answers at {string.Join(", ", silent)}, which the new "
                + $"profile has from {_flags.Get(ConnectionFlags.ProfileFile)}. If members were replaced, correct the endpoints "
                + "in both files. With --endpoints, no member is asked.").ConfigureAwait(false);
        }
    }

    private (string Name, string Text)[] CreatePemFiles()
    {
        string[] hosts = [.. _flags.Get(s_hosts).Select(host => host.Trim())];
        if (Array.Find(hosts, host => !Identity.IsHost(host)) is { } wrong)
        {
            throw CommandException.BadArguments($"{GoText.Quote(wrong)} in --hosts is neither a host name nor an IP address");
        }

        // A common name would authenticate the holder as that user, so only certificates for users get one. Go etcd's JSON
        // gateway refuses client certificates that have one, and the certificate of a member or a proxy must not authenticate
        // anybody as a user.
        var nameless = new Identity(name, User: null);
        Identity member = nameless with { Hosts = [.. hosts, "localhost", "127.0.0.1", "::1"] };
        return Kind switch
        {
            "user" => FilesOf(secret.Clients, "ca", "client", new Identity(name, name)),
            "json" => FilesOf(secret.Clients, "ca", "client", nameless),
            "proxy" => FilesOf(secret.Clients, "ca", "proxy", nameless with { Hosts = hosts }),
            _ =>
            [
                .. FilesOf(secret.Clients, "ca", "server", member),
                .. FilesOf(secret.Peers, "peer-ca", "peer", member),
            ],
        };
    }

    private (string Name, string Text)[] FilesOf(CertificateAuthority issuer, string caName, string ownName, Identity identity)
    {
        CertificateWithKey credential = Issue(issuer, identity);
        return
        [
            ($"{caName}.crt", CertificateWithKey.ToPem(issuer.Anchors.Certificates)),
            ($"{ownName}.crt", CertificateWithKey.ToPem(credential.Chain)), ($"{ownName}.key", credential.Key),
        ];
    }

    private CertificateWithKey Issue(CertificateAuthority issuer, Identity identity)
    {
        _issued.Add(Issue(issuer, identity, _now, _flags.Get(s_lifetime)));
        return _issued[^1];
    }

    private string ChoosePath(string extension) => _flags.Get(s_out) switch
    {
        { Length: > 0 } given => given,
        _ when name[0] != '.' && name.IndexOfAny(Path.GetInvalidFileNameChars()) < 0 => name + extension,
        _ => throw CommandException.BadArguments($"{GoText.Quote(name)} is not usable as a file name: give --out"),
    };

    private void Write((string Path, string Text)[] files, string? directory)
    {
        foreach (string path in files.Select(file => file.Path).Where(Path.Exists))
        {
            if (!_flags.Get(s_force))
            {
                throw new CommandException(ExitCodes.Error, $"{path} already exists; --force replaces it");
            }

            // Without a directory, a profile is being written, and it may replace only another profile. Parsing any other file as
            // a profile throws, so a mistyped --out cannot destroy the cluster secret.
            _ = directory is null ? new ClientProfile(path) : null;
        }

        if (directory is not null)
        {
            Directory.CreateDirectory(directory);
        }

        foreach ((string path, string text) in files)
        {
            (Path.Exists(path) ? PrivateFile.Replace : (Action<string, string>)PrivateFile.Create)(path, text);
        }

        Print([.. files.Select(file => file.Path)]);
    }

    private void Print(string[] paths)
    {
        var expiry = CertificateExpiry.Of(_issued[0].Certificate);
        string[] serials = [.. _issued.Select(each => each.Certificate.SerialNumber.ToLowerInvariant())];
        string advice = (Kind, name) switch
        {
            ("member", _) or ("user", "root") => "It gives full access. To revoke it, rotate the secret.",
            ("user", _) => $"It works while the user {GoText.Quote(name)} exists (`etcdctl user add --no-password`). "
                + "To revoke it, delete that user.",
            ("proxy", _) => "It authenticates no user, so the clients of the proxy log in with passwords.",
            _ => "The client also needs a user with a password. To revoke its access, delete that user.",
        };
        context.Printer.Print(null,
            () => context.Printer.Line($"Wrote {string.Join(", ", paths)}.\nThe certificate {expiry.Describe(_now)}. {advice}"),
            json => json.Object(() =>
            {
                json.Name("files").Array(paths, path => json.Text(path));
                json.Name("serials").Array(serials, serial => json.Text(serial));
                json.Name("expires").Text($"{expiry.End:s}Z");
            }));
    }
}
