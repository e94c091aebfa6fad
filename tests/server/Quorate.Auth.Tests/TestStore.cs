using Microsoft.Extensions.Time.Testing;
using Quorate.Mvcc.Backing;
using Quorate.Simulation.Disks;

namespace Quorate.Auth.Tests;

internal static class TestStore
{
    /// <summary>Creates an empty auth store on an in-memory disk, with the lowest bcrypt cost.</summary>
    public static AuthStore Create() => new(Backend.Open(new SimulatedDisk(1).Mount(), "/db"),
        new AuthOptions("simple", TimeSpan.FromMinutes(5), BcryptCost: 4), new FakeTimeProvider());
}
