namespace Quorate.Server.Recording;

/// <summary>The load of a path of a <see cref="LoadTree"/>, including that of the paths below it.</summary>
internal readonly record struct LoadRow(byte[] Path, LoadSum Sum);
