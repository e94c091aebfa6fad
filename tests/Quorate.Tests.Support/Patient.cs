using Quorate.Client;

namespace Quorate.Tests.Support;

/// <summary>
/// Clients for tests that are not about timeouts. Those run on the real clock, and a busy machine can exceed the defaults of two
/// seconds for a connection and five for a call. They stay at their endpoints, so that another member cannot hide what a test
/// wants to know about one.
/// </summary>
internal static class Patient
{
    public static EtcdClientOptions Options { get; } =
        new() { CallTimeout = TimeSpan.FromMinutes(1), ConnectTimeout = TimeSpan.FromMinutes(1), FollowsMembers = false };

    public static EtcdClient Client(params string[] endpoints) => new(Options with { Endpoints = endpoints });
}
