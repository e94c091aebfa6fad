using Grpc.Core;

namespace Quorate.Replication.Joining;

/// <summary>A call has failed because of --join or one of the --join-* flags, not because of the state of the cluster.</summary>
internal sealed class JoinFlagException : EtcdException
{
    public JoinFlagException(string cause, string remedy)
        : base(StatusCode.FailedPrecondition, cause) => Advice = remedy;
}
