using Microsoft.Extensions.Hosting;

namespace Quorate.Http.Hosting;

/// <summary>
/// Leaves signals to the program that embeds the server. ASP.NET's default lifetime would handle them, and the program would not
/// end.
/// </summary>
internal sealed class EmbeddedLifetime : IHostLifetime
{
    public Task WaitForStartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
}
