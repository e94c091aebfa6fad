using Quorate.Protocol;

namespace Quorate.Replication.Peers;

/// <summary>
/// The leader has answered a promotion with an error, but has not said which. etcd responds in the same way to a caller that it
/// refuses and to a passing failure (spec 04 §4.4), so this reads as a timeout unless more is known.
/// </summary>
internal sealed class UnexplainedFailureException() : EtcdException(EtcdErrors.TimedOut.Code, EtcdErrors.TimedOut.Message);
