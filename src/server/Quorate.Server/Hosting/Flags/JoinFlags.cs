namespace Quorate.Server.Hosting.Flags;

/// <summary>The flags with which a member adds itself to a cluster. Only Quorate has them.</summary>
internal sealed class JoinFlags(FlagReader flags)
{
    public Flag<IReadOnlyList<EtcdUrl>> Urls { get; } = flags.Urls("join", "",
        "Client URLs of the cluster to join. A member without data adds itself to that cluster, or waits for 'etcdctl "
        + "cluster init' if there is no cluster yet. A member with data restarts as usual. Only Quorate has the --join flags.");

    public Flag<bool> AsLearner { get; } = flags.Boolean("join-as-learner", "false",
        "With --join, remain a learner (a non-voting member) instead of becoming a voter.");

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

    public bool IsUsed => Urls.Value.Count > 0;
}
