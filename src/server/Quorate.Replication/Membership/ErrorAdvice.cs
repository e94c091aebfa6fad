namespace Quorate.Replication.Membership;

internal static class ErrorAdvice
{
    /// <summary>Returns one of etcd's errors with the cause and the remedy beside its text.</summary>
    public static EtcdException With(this EtcdException error, string advice) =>
        new(error.Code, error.Message) { Advice = advice };
}
