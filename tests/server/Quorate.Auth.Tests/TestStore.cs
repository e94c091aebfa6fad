using Microsoft.Extensions.Time.Testing;
using Quorate.Mvcc.Backing;
using Quorate.Simulation.Disks;

namespace Quorate.Auth.Tests;

internal static class TestStore
{
    /// <summary>Without users, on a disk in memory; passwords cost as little as may be.</summary>
    public static AuthStore Create() => new(Backend.Open(new SimulatedDisk(1).Mount(), "/db"),
        new AuthOptions("simple", TimeSpan.FromMinutes(5), BcryptCost: 4), new FakeTimeProvider());
}
