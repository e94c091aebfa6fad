using Grpc.Core;

namespace Quorate.Replication.Start.Joining;

/// <summary>A call has failed because of --join or one of the --join-* flags, not because of the state of the cluster.</summary>
internal sealed class JoinFlagException : EtcdException
{
    public JoinFlagException(string cause, string remedy)
        : base(StatusCode.FailedPrecondition, cause) => Advice = remedy;

    /// <summary>Whether a running cluster has refused the credentials, or the lack of them.</summary>
    public bool NeedsLogin { get; init; }
}
