namespace Quorate.Replication.Membership;

internal static class ErrorAdvice
{
    /// <summary>
    /// Returns a copy of one of etcd's errors with advice for the operator attached. Its code and text stay the same, because
    /// clients match on them.
    /// </summary>
    public static EtcdException With(this EtcdException error, string advice) =>
        new(error.Code, error.Message) { Advice = advice };
}
