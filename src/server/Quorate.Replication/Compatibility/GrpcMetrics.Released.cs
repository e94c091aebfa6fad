namespace Quorate.Server.Operations;

public sealed partial class GrpcMetrics
{
    /// <summary>Number of running calls that will end soon: no streams, and no calls that wait for a lock.</summary>
    public long RunningBriefCalls => _methods
        .Where(method => method.Value.IsUnary && method.Key.Method is not ("Lock" or "Campaign"))
        .Sum(method => method.Value.Running);
}
