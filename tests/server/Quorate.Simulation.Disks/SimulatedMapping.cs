using Quorate.Storage.Files;

namespace Quorate.Simulation.Disks;

/// <summary>A memory mapping of a simulated file. It keeps the file's memory from being freed by the garbage collector.</summary>
internal sealed unsafe class SimulatedMapping(SimulatedContent content, long length) : IFileMapping
{
    public byte* Pointer => content.Memory;

    public long Length => length;

    public void Dispose() => GC.KeepAlive(content);
}
