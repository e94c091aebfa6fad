using System.Security.Cryptography.X509Certificates;
using Quorate.Client;
using Quorate.CommandLine;
using Quorate.Etcdctl.Output;
using Quorate.Protocol.Transport.Issuing;
using Quorate.Protocol.Transport.Tls;
using Quorate.Protocol.Verdicts;
using Quorate.Tools;

namespace Quorate.Etcdctl.Commands;

/// <summary>The commands "cluster secret", which create and change the file with a cluster's CAs.</summary>
internal static class ClusterSecretCommands
{
    private const string External = "external client";

    private static readonly Flag<string> s_trustPeerCa = Flag.Text("trust-peer-ca", "",
        "File with the peer CAs of a running cluster, which stay trusted until they are retired");
    private static readonly Flag<string> s_trustClientCa = Flag.Text("trust-client-ca", "",
        "File with the CAs of a running cluster's client and server certificates, which stay trusted likewise. "
        + "To keep a CA for good, enable authentication and use cluster secret trust");
    private static readonly Flag<bool> s_force = Flag.Boolean("force",
        "Do not ask the cluster. Members and clients that still depend on the previous CAs lose their access");
    private static readonly Flag<string> s_ca = Flag.Choice("ca", "", ["peer", "client"],
        "Print only the CAs of a port as PEM, without external ones: peer or client. It overrides --write-out");
    public static readonly Flag<TimeSpan> Lifetime = Flag.LongDuration("lifetime", "87600h", "Lifetime of the new CAs")
        .Where(lifetime => lifetime.TotalSeconds >= 1, "must be at least 1s");

    public static readonly IReadOnlyList<CtlCommand> All =
    [
        new("cluster secret new", "<file> [options]",
            "Creates a cluster secret: a file with the CAs from which members issue their own certificates",
            "etcdctl cluster secret new cluster.secret", flags => flags
                .Add(s_trustPeerCa, s_trustClientCa, Lifetime, CommonFlags.SimpleOrJson),
            context => Task.FromResult(Create(context))),
        new("cluster secret rotate", "<file> [options]",
            "Replaces the CAs in a cluster secret. The previous CAs stay trusted, so members may get the file in any order. "
            + "They must be retired before the next rotation",
            "etcdctl cluster secret rotate cluster.secret", flags => flags.Add(Lifetime, CommonFlags.SimpleOrJson),
            context => Task.FromResult(Rotate(context))),
        new("cluster secret retire", "<file> [options]",
            "Removes the previous CAs from a cluster secret, after checking that the cluster no longer uses them",
            "etcdctl --endpoints=10.0.0.1 cluster secret retire cluster.secret",
            flags => flags.Add(s_force, CommonFlags.SimpleOrJson), RetireAsync),
        new("cluster secret trust", "<file> <CA file> [options]",
            "Adds external client CAs to a cluster secret. Their certificates can log in as any user except root, while "
            + "authentication is enabled. They stay through rotations, and each run drops those that have expired",
            "etcdctl cluster secret trust cluster.secret company-ca.crt", flags => flags.Add(CommonFlags.SimpleOrJson),
            context => Task.FromResult(Trust(context))),
        new("cluster secret distrust", "<file> <CA file or fingerprint> [options]",
            "Withdraws external client CAs from a cluster secret. Members that get the file disconnect the callers of those CAs",
            "etcdctl cluster secret distrust cluster.secret company-ca.crt", flags => flags.Add(CommonFlags.SimpleOrJson),
            context => Task.FromResult(Distrust(context))),
        new("cluster secret show", "<file> [options]", "Prints the generation and the CAs of a cluster secret, but not its keys",
            "etcdctl cluster secret show cluster.secret --ca=client > ca.crt",
            flags => flags.Add(s_ca, CommonFlags.SimpleOrJson),
            context => Task.FromResult(Show(context))),
    ];

    private static int Create(CtlContext context)
    {
        string path = ReadPath(context);
        var secret = ClusterSecret.Create(DateTimeOffset.UtcNow, context.Flags.Get(Lifetime), CasOf(s_trustPeerCa),
            CasOf(s_trustClientCa));
        PrivateFile.Create(path, secret.Export());
        return Print(context, secret, $"Created {path}. Copy it to each member, and start them with --cluster-secret.");

        X509Certificate2Collection CasOf(Flag<string> flag) =>
            context.Flags.Get(flag) is { Length: > 0 } file ? ReadCas(file) : [];
    }

    private static X509Certificate2Collection ReadCas(string file)
    {
        byte[] content = PemFile.Read(file);
        if (CaBundle.DescribeOtherFormat(file, content) is { } unread)
        {
            throw new PemException(unread);
        }

        return PemFile.AllAuthorities(file, content);
    }

    private static int Rotate(CtlContext context)
    {
        string path = ReadPath(context);
        ClusterSecret secret = ClusterSecret.Open(path).Read();
        if (secret.TrustsPrevious)
        {
            throw new CommandException(ExitCodes.Error, $"{path} still trusts previous CAs. Finish that rotation first: copy the "
                + "file to all members, and then run `etcdctl cluster secret retire`");
        }

        secret = secret.Rotate(DateTimeOffset.UtcNow, context.Flags.Get(Lifetime));
        PrivateFile.Replace(path, secret.Export());
        return Print(context, secret, $"Rotated {path} to generation {secret.Generation}. Copy it to each member, and issue new "
            + "credentials. `etcdctl member status` shows what is left to do.");
    }

    private static async Task<int> RetireAsync(CtlContext context)
    {
        string path = ReadPath(context);
        ClusterSecret secret = ClusterSecret.Open(path).Read();
        if (secret.TrustsPrevious)
        {
            if (!context.Flags.Get(s_force)
                && await FindObstacleAsync(context, path, secret).ConfigureAwait(false) is { } why)
            {
                throw new CommandException(ExitCodes.Error, $"{path} was not changed. {why}");
            }

            PrivateFile.Replace(path, secret.Retire().Export());
        }

        return Print(context, secret.Retire(), $"{path} trusts only generation {secret.Generation}. Copy it to each member.");
    }

    private static async Task<string?> FindObstacleAsync(CtlContext context, string path, ClusterSecret secret)
    {
        context.Flags.Set(ConnectionFlags.SecretFile.Name, path);
        await using EtcdClient client = await context.ConnectAsync().ConfigureAwait(false);
        IReadOnlyList<MemberObservation> members = (await client.GetVerdictAsync().ConfigureAwait(false)).Members;
        if (members.All(member => member.Secret?.Fingerprint != secret.Fingerprint))
        {
            return "No member has this secret yet: copy it to all of them first.";
        }

        return SecretRotationCheck.Find(members) is { Command: null } unfinished ? unfinished.ToString() : null;
    }

    private static int Trust(CtlContext context)
    {
        (string path, string file) = ReadPathAndCa(context);
        ClusterSecret secret = ClusterSecret.Open(path).Read();
        X509Certificate2Collection added = ReadCas(file);
        foreach (X509Certificate2 ca in added)
        {
            string? fault = ca.Extensions.OfType<X509BasicConstraintsExtension>().Any(each => each.CertificateAuthority) switch
            {
                false => "is not a CA",
                _ when ca.Equals(secret.Clients.Certificate) || ca.Equals(secret.Peers.Certificate) => "is the secret's own CA",
                _ => null,
            };
            if (fault is not null)
            {
                throw new CommandException(ExitCodes.Error, $"{GoText.Quote(ca.Subject)} in {file} {fault}");
            }
        }

        if (added.All(HasExpired))
        {
            throw new CommandException(ExitCodes.Error, $"every CA in {file} has expired");
        }

        return ReplaceExternal(context, path, secret,
            secret.Clients.External.UnionBy(added, ClusterSecret.FingerprintOf).Where(ca => !HasExpired(ca)));

        static bool HasExpired(X509Certificate2 ca) => ca.NotAfter.ToUniversalTime() < DateTime.UtcNow;
    }

    private static int Distrust(CtlContext context)
    {
        (string path, string which) = ReadPathAndCa(context);
        ClusterSecret secret = ClusterSecret.Open(path).Read();
        IEnumerable<string> withdrawn = File.Exists(which) ? ReadCas(which).Select(ClusterSecret.FingerprintOf) : [which];
        X509Certificate2[] kept = [.. secret.Clients.External.ExceptBy(withdrawn, ClusterSecret.FingerprintOf)];

        // Without any external CA, the command is a repetition, which a file that has lost the time of the last change needs.
        if (kept.Length > 0 && kept.Length == secret.Clients.External.Count)
        {
            throw new CommandException(ExitCodes.Error, $"{GoText.Quote(which)} is neither the file nor the fingerprint of an "
                + $"external CA of {path}. `etcdctl cluster secret show` lists them");
        }

        IEnumerable<string> warnings =
            from ca in secret.Clients.External.Except(kept)
            from other in kept.Concat(secret.Clients.Previous)
            where HasSigned(other, ca) || other.GetPublicKeyString() == ca.GetPublicKeyString()
            select $"Warning: callers of {GoText.Quote(ca.Subject)} may still be admitted, until you also withdraw or retire "
                + $"{GoText.Quote(other.Subject)} ({ClusterSecret.FingerprintOf(other)}).";
        warnings.ToList().ForEach(Console.Error.WriteLine);
        return ReplaceExternal(context, path, secret, kept);
    }

    /// <summary>The name is no proof, because the successive roots of an issuer often share theirs.</summary>
    private static bool HasSigned(X509Certificate2 issuer, X509Certificate2 certificate) => issuer.Subject == certificate.Issuer
        && ParsedCertificate.TryParse(issuer, out _) is { } signer
        && CertificateSignature.GetError(certificate, signer, OpenSsl.IsAvailable) is null;

    private static int ReplaceExternal(CtlContext context, string path, ClusterSecret secret, IEnumerable<X509Certificate2> cas)
    {
        secret = secret.WithExternal([.. cas], DateTimeOffset.UtcNow);
        PrivateFile.Replace(path, secret.Export());
        return Print(context, secret, string.Join('\n', secret.Clients.External.Select(ca => Describe(External, ca))
            .DefaultIfEmpty("There are no external CAs.").Append($"Changed {path}. Copy it to each member.")));
    }

    private static string Describe(string use, X509Certificate2 ca) =>
        $"{use}: {GoText.Quote(ca.Subject)} {CertificateExpiry.Of(ca).Describe(DateTimeOffset.UtcNow)}"
        + (use == External ? $", fingerprint {ClusterSecret.FingerprintOf(ca)}" : "");

    private static int Show(CtlContext context)
    {
        ClusterSecret secret = ClusterSecret.Open(ReadPath(context)).Read();
        if (!context.Flags.IsSet(s_ca))
        {
            return Print(context, secret, string.Join('\n', ListCas(secret).Select(each => Describe(each.Use, each.Ca))
                .Prepend($"generation {secret.Generation}, fingerprint {secret.Fingerprint}")));
        }

        CertificateAuthority authority = context.Flags.Get(s_ca) == "peer" ? secret.Peers : secret.Clients;
        context.Printer.Line(CertificateWithKey.ToPem(authority.Anchors.Certificates).TrimEnd());
        return ExitCodes.Success;
    }

    private static (string Use, X509Certificate2 Ca)[] ListCas(ClusterSecret secret) =>
    [
        ("peer", secret.Peers.Certificate), ("client", secret.Clients.Certificate),
        .. secret.Peers.Previous.Select(each => ("previous peer", each)),
        .. secret.Clients.Previous.Select(each => ("previous client", each)),
        .. secret.Clients.External.Select(each => (External, each)),
    ];

    private static string ReadPath(CtlContext context) => context.Arguments switch
    {
        [{ Length: > 0 } path and not "-"] => path,
        [] when context.Flags.Get(ConnectionFlags.SecretFile) is { Length: > 0 } path => path,
        _ => throw CommandException.BadArguments($"{context.Command.Path} takes the path of one file"),
    };

    private static (string Path, string Ca) ReadPathAndCa(CtlContext context) => context.Arguments switch
    {
        [{ Length: > 0 } path and not "-", { Length: > 0 } ca] => (path, ca),
        [{ Length: > 0 } ca] when context.Flags.Get(ConnectionFlags.SecretFile) is { Length: > 0 } path => (path, ca),
        _ => throw CommandException.BadArguments($"{context.Command.Path} takes the path of the secret, and then the CA"),
    };

    private static int Print(CtlContext context, ClusterSecret secret, string text)
    {
        context.Printer.Print(null, () => context.Printer.Line(text), json => json.Object(() =>
        {
            json.Name("generation").Raw($"{secret.Generation}");
            json.Name("fingerprint").Text(secret.Fingerprint);
            json.Name("cas").Array(ListCas(secret), each => json.Object(() =>
            {
                json.Name("use").Text(each.Use);
                json.Name("subject").Text(each.Ca.Subject);
                json.Name("fingerprint").Text(ClusterSecret.FingerprintOf(each.Ca));
                json.Name("expires").Text($"{CertificateExpiry.Of(each.Ca).End:s}Z");
            }));
        }));
        return ExitCodes.Success;
    }
}
