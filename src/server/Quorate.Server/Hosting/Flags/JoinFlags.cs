using Quorate.Protocol.Transport;

namespace Quorate.Server.Hosting.Flags;

/// <summary>The flags with which a member adds itself to a cluster. Only Quorate has them.</summary>
internal sealed class JoinFlags(FlagReader flags)
{
    public Flag<IReadOnlyList<string>> Endpoints { get; } = flags.Endpoints("join",
        "Client endpoints of the cluster to join, as URLs or host:port. "
        + "A member without data adds itself to that cluster, or waits for 'etcdctl "
        + "cluster init' if there is no cluster yet. A member with data restarts as usual. Only Quorate has the --join flags.");

    public Flag<bool> AsLearner { get; } = flags.Boolean("join-as-learner", "false",
        "With --join, remain a learner (a non-voting member) instead of becoming a voter. It excludes --voters.");

    public Flag<long> Voters { get; } = flags.Unsigned("voters", "0",
        "With --join, wait as a spare while the cluster has this many voters. 0 always joins.");

    public Flag<TimeSpan> ReplaceDeadAfter { get; } = flags.Duration("replace-dead-after", "0s",
        "With --voters=3 or more, let this spare replace a voter from which a majority has not heard for this long, such as 10m. "
        + "0 never does.");

    public Flag<string> CaCert { get; } = flags.Text("join-cacert", "",
        "Path of the CA certificates that verify the members at the --join URLs. The default is --trusted-ca-file.");

    public Flag<string> Cert { get; } = flags.Text("join-cert", "",
        "Path of the TLS client certificate for --join. The default is --client-cert-file, or else --cert-file.");

    public Flag<string> Key { get; } = flags.Text("join-key", "",
        "Path of the private key for --join-cert.");

    public Flag<bool> InsecureSkipTlsVerify { get; } = flags.Boolean("join-insecure-skip-tls-verify", "false",
        "Do not verify the TLS certificates of the members at the --join URLs. This is needed if they use --auto-tls.");

    public Flag<string> User { get; } = flags.Text("join-user", "",
        "User to authenticate as for --join, as user or user:password. It must have the root role.");

    public Flag<string> Password { get; } = flags.Text("join-password", "",
        "Password for --join-user.");

    public Flag<string> PasswordFile { get; } = flags.Text("join-password-file", "",
        "Path of a file whose first line is the password for --join-user.");

    public bool IsUsed => Endpoints.Value.Count > 0;

    /// <summary>
    /// Returns the endpoints as URLs with a scheme and a port. One without a scheme uses TLS if another one does, or if there is
    /// any TLS setting for joining or for the member's own clients.
    /// </summary>
    public IReadOnlyList<EtcdUrl> ToUrls(SecurityFlags own)
    {
        Flag<string>[] files = [CaCert, Cert, own.TrustedCaFile, own.CertFile, own.ClientCertFile];
        bool usesTls = files.Any(file => file.Value.Length > 0) || InsecureSkipTlsVerify.Value || own.AutoTls.Value
            || own.Secret.IsEnforced || Endpoints.Value.Any(ClientEndpoint.IsHttps);

        // An endpoint that is already a valid etcd URL keeps its spelling, because it is compared with the URLs that members
        // advertise. The others are rebuilt from their scheme, host and port.
        return EtcdUrl.ParseList(string.Join(',', Endpoints.Value.Select(ClientEndpoint.Parse).Select(endpoint =>
            EtcdUrl.GetValidationError($"{endpoint}") is null
                ? $"{endpoint}"
                : $"{endpoint.ToUri(usesTls).Scheme}://{endpoint.Authority}")));
    }
}
