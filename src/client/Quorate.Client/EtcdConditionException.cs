using Grpc.Core;

namespace Quorate.Client;

/// <summary>A condition that was passed to <see cref="EtcdWork.Require"/> was false, so nothing was written.</summary>
public sealed class EtcdConditionException(Condition condition)
    : EtcdException(StatusCode.FailedPrecondition, $"nothing was written, because a required condition is false: {condition}")
{
    /// <summary>The first condition that was false.</summary>
    public Condition Condition { get; } = condition;
}
